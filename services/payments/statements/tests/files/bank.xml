<?xml version="1.0" encoding="UTF-8"?>
<Document xmlns="urn:iso:std:iso:20022:tech:xsd:camt.053.001.08">
  <BkToCstmrStmt>
    <GrpHdr><MsgId>M-77</MsgId><CreDtTm>2026-12-24T20:00:00+01:00</CreDtTm></GrpHdr>
    <Stmt>
      <Id>2026-12-24-EUR</Id>
      <ElctrncSeqNb>248</ElctrncSeqNb>
      <CreDtTm>2026-12-24T20:00:00+01:00</CreDtTm>
      <Acct><Id><IBAN>DE89370400440532013000</IBAN></Id><Ccy>EUR</Ccy></Acct>
      <Bal>
        <Tp><CdOrPrtry><Cd>OPBD</Cd></CdOrPrtry></Tp>
        <Amt Ccy="EUR">1000.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><Dt><Dt>2026-12-23</Dt></Dt>
      </Bal>
      <Bal>
        <Tp><CdOrPrtry><Cd>CLBD</Cd></CdOrPrtry></Tp>
        <Amt Ccy="EUR">1171.50</Amt><CdtDbtInd>CRDT</CdtDbtInd><Dt><Dt>2026-12-24</Dt></Dt>
      </Bal>
      <Ntry>
        <Amt Ccy="EUR">97.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts><Cd>BOOK</Cd></Sts>
        <BookgDt><Dt>2026-12-24</Dt></BookgDt><ValDt><Dt>2026-12-24</Dt></ValDt>
        <AcctSvcrRef>B-1</AcctSvcrRef>
        <NtryDtls><TxDtls>
          <Refs><EndToEndId>po_7001</EndToEndId></Refs>
          <RltdPties><Dbtr><Pty><Nm>Stripe Payments Europe</Nm></Pty></Dbtr></RltdPties>
          <RmtInf><Ustrd>STRIPE PO_7001</Ustrd></RmtInf>
        </TxDtls></NtryDtls>
      </Ntry>
      <Ntry>
        <Amt Ccy="EUR">80.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts><Cd>BOOK</Cd></Sts>
        <BookgDt><Dt>2026-12-24</Dt></BookgDt>
        <AcctSvcrRef>B-2</AcctSvcrRef>
        <NtryDtls>
          <Btch><NbOfTxs>2</NbOfTxs></Btch>
          <TxDtls><Refs><EndToEndId>DEPOSIT-31</EndToEndId></Refs><Amt Ccy="EUR">50.00</Amt><CdtDbtInd>CRDT</CdtDbtInd></TxDtls>
          <TxDtls><Refs><EndToEndId>DEPOSIT-32</EndToEndId></Refs><Amt Ccy="EUR">30.00</Amt><CdtDbtInd>CRDT</CdtDbtInd></TxDtls>
        </NtryDtls>
      </Ntry>
      <Ntry>
        <Amt Ccy="EUR">5.50</Amt><CdtDbtInd>DBIT</CdtDbtInd><RvslInd>true</RvslInd><Sts><Cd>BOOK</Cd></Sts>
        <BookgDt><Dt>2026-12-24</Dt></BookgDt>
        <AcctSvcrRef>B-3</AcctSvcrRef>
        <NtryDtls>
          <TxDtls><Refs><EndToEndId>CARD-1</EndToEndId></Refs><AmtDtls><TxAmt><Amt Ccy="EUR">5.50</Amt></TxAmt></AmtDtls></TxDtls>
          <TxDtls><Refs><EndToEndId>CARD-2</EndToEndId></Refs><AmtDtls><TxAmt><Amt Ccy="EUR">5.50</Amt></TxAmt></AmtDtls></TxDtls>
        </NtryDtls>
      </Ntry>
      <Ntry>
        <Amt Ccy="EUR">999.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts><Cd>PDNG</Cd></Sts>
        <ValDt><Dt>2026-12-28</Dt></ValDt>
      </Ntry>
    </Stmt>
  </BkToCstmrStmt>
</Document>

<fix type='FIX' major='4' minor='4' servicepack='0'>
 <header>
  <field name='BeginString' required='Y'/>
  <field name='BodyLength' required='Y'/>
  <field name='MsgType' required='Y'/>
  <field name='SenderCompID' required='Y'/>
  <field name='TargetCompID' required='Y'/>
  <field name='MsgSeqNum' required='Y'/>
  <field name='SendingTime' required='Y'/>
  <field name='PossDupFlag' required='N'/>
  <field name='PossResend' required='N'/>
  <field name='OrigSendingTime' required='N'/>
  <field name='SenderSubID' required='N'/>
  <field name='TargetSubID' required='N'/>
  <field name='OnBehalfOfCompID' required='N'/>
  <field name='OnBehalfOfSubID' required='N'/>
  <field name='DeliverToCompID' required='N'/>
  <field name='DeliverToSubID' required='N'/>
  <field name='SenderLocationID' required='N'/>
  <field name='TargetLocationID' required='N'/>
  <field name='OnBehalfOfLocationID' required='N'/>
  <field name='DeliverToLocationID' required='N'/>
  <field name='MessageEncoding' required='N'/>
 </header>
 <messages>
  <message name='Heartbeat' msgtype='0' msgcat='admin'>
   <field name='TestReqID' required='N'/>
  </message>
  <message name='TestRequest' msgtype='1' msgcat='admin'>
   <field name='TestReqID' required='Y'/>
  </message>
  <message name='ResendRequest' msgtype='2' msgcat='admin'>
   <field name='BeginSeqNo' required='Y'/>
   <field name='EndSeqNo' required='Y'/>
  </message>
  <message name='Reject' msgtype='3' msgcat='admin'>
   <field name='RefSeqNum' required='Y'/>
   <field name='RefTagID' required='N'/>
   <field name='RefMsgType' required='N'/>
   <field name='SessionRejectReason' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='SequenceReset' msgtype='4' msgcat='admin'>
   <field name='NewSeqNo' required='Y'/>
   <field name='GapFillFlag' required='N'/>
  </message>
  <message name='Logout' msgtype='5' msgcat='admin'>
   <field name='Text' required='N'/>
  </message>
  <message name='Logon' msgtype='A' msgcat='admin'>
   <field name='EncryptMethod' required='Y'/>
   <field name='HeartBtInt' required='Y'/>
   <field name='ResetSeqNumFlag' required='N'/>
   <field name='NextExpectedMsgSeqNum' required='N'/>
   <field name='Username' required='N'/>
   <field name='Password' required='N'/>
   <field name='CancelOnDisconnectType' required='N'/>
   <field name='CODTimeoutWindow' required='N'/>
  </message>
  <message name='NewOrderSingle' msgtype='D' msgcat='app'>
   <field name='ClOrdID' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <field name='OrdType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='OrderQty' required='N'/>
   <field name='Price' required='N'/>
   <field name='StopPx' required='N'/>
   <field name='TimeInForce' required='N'/>
   <field name='ExpireTime' required='N'/>
   <field name='ExpireDate' required='N'/>
   <field name='ExecInst' required='N'/>
   <field name='MinQty' required='N'/>
   <field name='MaxFloor' required='N'/>
   <field name='Account' required='N'/>
   <field name='CashOrderQty' required='N'/>
   <field name='SelfMatchPreventionInstruction' required='N'/>
   <field name='StopLossPx' required='N'/>
   <field name='StopLossLimitPx' required='N'/>
   <field name='TrailTicks' required='N'/>
   <field name='TrailBasisPoints' required='N'/>
   <field name='ReduceOnly' required='N'/>
  </message>
  <message name='OrderCancelRequest' msgtype='F' msgcat='app'>
   <field name='OrigClOrdID' required='Y'/>
   <field name='ClOrdID' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='OrderID' required='N'/>
  </message>
  <message name='OrderCancelReplaceRequest' msgtype='G' msgcat='app'>
   <field name='OrigClOrdID' required='Y'/>
   <field name='ClOrdID' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <field name='OrdType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='OrderQty' required='N'/>
   <field name='Price' required='N'/>
   <field name='StopPx' required='N'/>
   <field name='TimeInForce' required='N'/>
   <field name='ExpireTime' required='N'/>
   <field name='ExpireDate' required='N'/>
   <field name='ExecInst' required='N'/>
   <field name='MinQty' required='N'/>
   <field name='MaxFloor' required='N'/>
   <field name='OrderID' required='N'/>
   <field name='SelfMatchPreventionInstruction' required='N'/>
   <field name='StopLossPx' required='N'/>
   <field name='StopLossLimitPx' required='N'/>
   <field name='TrailTicks' required='N'/>
   <field name='TrailBasisPoints' required='N'/>
   <field name='ReduceOnly' required='N'/>
  </message>
  <message name='OrderStatusRequest' msgtype='H' msgcat='app'>
   <field name='ClOrdID' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='OrderID' required='N'/>
   <field name='OrdStatusReqID' required='N'/>
  </message>
  <message name='OrderMassCancelRequest' msgtype='q' msgcat='app'>
   <field name='ClOrdID' required='Y'/>
   <field name='MassCancelRequestType' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='Side' required='N'/>
   <field name='Account' required='N'/>
   <field name='OrderID' required='N'/>
   <field name='CancelAfter' required='N'/>
   <field name='WholeParticipant' required='N'/>
   <field name='KillSwitch' required='N'/>
  </message>
  <message name='OrderMassStatusRequest' msgtype='AF' msgcat='app'>
   <field name='MassStatusReqID' required='Y'/>
   <field name='MassStatusReqType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='Side' required='N'/>
   <field name='Account' required='N'/>
   <field name='WholeParticipant' required='N'/>
  </message>
  <message name='SecurityListRequest' msgtype='x' msgcat='app'>
   <field name='SecurityReqID' required='Y'/>
   <field name='SecurityListRequestType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='SubscriptionRequestType' required='N'/>
   <field name='FullTerms' required='N'/>
  </message>
  <message name='SecurityDefinitionRequest' msgtype='c' msgcat='app'>
   <field name='SecurityReqID' required='Y'/>
   <field name='SecurityRequestType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='FullTerms' required='N'/>
  </message>
  <message name='TradingSessionStatusRequest' msgtype='g' msgcat='app'>
   <field name='TradSesReqID' required='Y'/>
   <field name='SubscriptionRequestType' required='Y'/>
   <field name='TradingSessionID' required='N'/>
  </message>
  <message name='RequestForPositions' msgtype='AN' msgcat='app'>
   <field name='PosReqID' required='Y'/>
   <field name='PosReqType' required='Y'/>
   <field name='Account' required='Y'/>
   <field name='AccountType' required='Y'/>
   <field name='ClearingBusinessDate' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <field name='SubscriptionRequestType' required='N'/>
   <field name='ResponseTransportType' required='N'/>
   <field name='PositionCursor' required='N'/>
  </message>
  <message name='MassQuote' msgtype='i' msgcat='app'>
   <field name='QuoteID' required='Y'/>
   <field name='QuoteType' required='N'/>
   <field name='QuoteResponseLevel' required='N'/>
   <field name='Account' required='N'/>
   <field name='DefBidSize' required='N'/>
   <field name='DefOfferSize' required='N'/>
   <field name='SelfMatchPreventionInstruction' required='N'/>
   <field name='ProtectionFills' required='N'/>
   <field name='ProtectionWindow' required='N'/>
   <field name='ProtectionReset' required='N'/>
   <field name='QuotePostOnly' required='N'/>
   <field name='ProtectionQty' required='N'/>
   <field name='ProtectionNetQty' required='N'/>
   <field name='ProtectionGroup' required='N'/>
   <field name='PullAtHalt' required='N'/>
   <field name='PullOnDisconnect' required='N'/>
   <group name='NoQuoteSets' required='Y'>
    <field name='QuoteSetID' required='Y'/>
    <field name='UnderlyingSymbol' required='N'/>
    <field name='QuoteSetValidUntilTime' required='N'/>
    <field name='TotNoQuoteEntries' required='N'/>
    <field name='LastFragment' required='N'/>
    <group name='NoQuoteEntries' required='N'>
     <field name='QuoteEntryID' required='Y'/>
     <field name='Symbol' required='N'/>
     <field name='SecurityID' required='N'/>
     <field name='SecurityIDSource' required='N'/>
     <field name='SecurityType' required='N'/>
     <field name='SecurityDesc' required='N'/>
     <field name='EncodedSecurityDescLen' required='N'/>
     <field name='EncodedSecurityDesc' required='N'/>
     <field name='BidPx' required='N'/>
     <field name='OfferPx' required='N'/>
     <field name='BidSize' required='N'/>
     <field name='OfferSize' required='N'/>
     <field name='ValidUntilTime' required='N'/>
     <field name='TransactTime' required='N'/>
     <field name='TradingSessionID' required='N'/>
     <field name='SettlDate' required='N'/>
     <field name='OrdType' required='N'/>
     <field name='Currency' required='N'/>
    </group>
   </group>
  </message>
  <message name='QuoteCancel' msgtype='Z' msgcat='app'>
   <field name='QuoteID' required='Y'/>
   <field name='QuoteCancelType' required='Y'/>
   <field name='QuoteResponseLevel' required='N'/>
   <group name='NoQuoteEntries' required='N'>
    <field name='Symbol' required='Y'/>
    <field name='SecurityID' required='N'/>
    <field name='SecurityIDSource' required='N'/>
    <field name='SecurityType' required='N'/>
    <field name='SecurityDesc' required='N'/>
    <field name='EncodedSecurityDescLen' required='N'/>
    <field name='EncodedSecurityDesc' required='N'/>
   </group>
  </message>
  <message name='OpenAccountRequest' msgtype='UA' msgcat='app'>
   <field name='LedgerReqID' required='Y'/>
   <field name='LedgerAccount' required='Y'/>
  </message>
  <message name='TransferRequest' msgtype='UT' msgcat='app'>
   <field name='LedgerReqID' required='Y'/>
   <field name='DebitAccount' required='Y'/>
   <field name='CreditAccount' required='Y'/>
   <field name='TransferAmount' required='Y'/>
   <field name='Currency' required='Y'/>
   <field name='TransferMode' required='N'/>
   <field name='HoldTimeout' required='N'/>
   <field name='AmountRule' required='N'/>
   <field name='TransferCode' required='N'/>
   <field name='TransferReference' required='N'/>
   <field name='ToCluster' required='N'/>
  </message>
  <message name='ResolveHoldRequest' msgtype='UR' msgcat='app'>
   <field name='LedgerReqID' required='Y'/>
   <field name='HoldID' required='Y'/>
   <field name='HoldAction' required='Y'/>
   <field name='TransferAmount' required='N'/>
   <field name='Currency' required='N'/>
   <field name='SentBy' required='N'/>
   <field name='LedgerRejReason' required='N'/>
  </message>
  <message name='TransferLegsRequest' msgtype='UL' msgcat='app'>
   <field name='LedgerReqID' required='Y'/>
   <field name='Currency' required='Y'/>
   <field name='TransferCode' required='N'/>
   <field name='TransferReference' required='N'/>
   <group name='NoLedgerLegs' required='N'>
    <field name='LedgerAccount' required='Y'/>
    <field name='LegAmount' required='N'/>
   </group>
  </message>
  <message name='LedgerBatchRequest' msgtype='UB' msgcat='app'>
   <field name='BatchID' required='Y'/>
   <field name='RawDataLength' required='Y'/>
   <field name='RawData' required='Y'/>
  </message>
  <message name='ExecutionReport' msgtype='8' msgcat='app'>
   <field name='OrderID' required='Y'/>
   <field name='ExecID' required='Y'/>
   <field name='ExecType' required='Y'/>
   <field name='OrdStatus' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='LeavesQty' required='Y'/>
   <field name='CumQty' required='Y'/>
   <field name='AvgPx' required='Y'/>
   <field name='ClOrdID' required='N'/>
   <field name='OrigClOrdID' required='N'/>
   <field name='ExecRefID' required='N'/>
   <field name='ExecRestatementReason' required='N'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='N'/>
   <field name='OrderQty' required='N'/>
   <field name='OrdType' required='N'/>
   <field name='Price' required='N'/>
   <field name='StopPx' required='N'/>
   <field name='TimeInForce' required='N'/>
   <field name='ExpireTime' required='N'/>
   <field name='ExecInst' required='N'/>
   <field name='MinQty' required='N'/>
   <field name='MaxFloor' required='N'/>
   <field name='LastQty' required='N'/>
   <field name='LastPx' required='N'/>
   <field name='TransactTime' required='N'/>
   <field name='Commission' required='N'/>
   <field name='CommType' required='N'/>
   <field name='SecondaryExecID' required='N'/>
   <field name='LastLiquidityInd' required='N'/>
   <field name='OrdRejReason' required='N'/>
   <field name='Text' required='N'/>
   <field name='OrdStatusReqID' required='N'/>
   <field name='MassStatusReqID' required='N'/>
   <field name='TotNumReports' required='N'/>
   <field name='LastRptRequested' required='N'/>
   <field name='CopyMsgIndicator' required='N'/>
   <field name='CashOrderQty' required='N'/>
   <field name='SolicitedFlag' required='N'/>
   <field name='SecondaryClOrdID' required='N'/>
   <field name='OrderCapacity' required='N'/>
   <field name='OrderRestrictions' required='N'/>
   <field name='AccountType' required='N'/>
   <field name='CustOrderCapacity' required='N'/>
   <field name='ClOrdLinkID' required='N'/>
   <field name='StopLossPx' required='N'/>
   <field name='StopLossLimitPx' required='N'/>
   <field name='TrailTicks' required='N'/>
   <field name='TrailBasisPoints' required='N'/>
   <field name='ReduceOnly' required='N'/>
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='Y'/>
    <field name='PartyIDSource' required='N'/>
    <field name='PartyRole' required='N'/>
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='Y'/>
     <field name='PartySubIDType' required='N'/>
    </group>
   </group>
  </message>
  <message name='OrderCancelReject' msgtype='9' msgcat='app'>
   <field name='OrderID' required='Y'/>
   <field name='ClOrdID' required='Y'/>
   <field name='OrigClOrdID' required='Y'/>
   <field name='OrdStatus' required='Y'/>
   <field name='CxlRejResponseTo' required='Y'/>
   <field name='TransactTime' required='N'/>
   <field name='CxlRejReason' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='News' msgtype='B' msgcat='app'>
   <field name='Headline' required='Y'/>
   <group name='NoLinesOfText' required='Y'>
    <field name='Text' required='Y'/>
   </group>
  </message>
  <message name='BusinessMessageReject' msgtype='j' msgcat='app'>
   <field name='RefMsgType' required='Y'/>
   <field name='BusinessRejectReason' required='Y'/>
   <field name='RefSeqNum' required='N'/>
   <field name='BusinessRejectRefID' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='OrderMassCancelReport' msgtype='r' msgcat='app'>
   <field name='OrderID' required='Y'/>
   <field name='MassCancelRequestType' required='Y'/>
   <field name='MassCancelResponse' required='Y'/>
   <field name='ClOrdID' required='N'/>
   <field name='TransactTime' required='N'/>
   <field name='MassCancelRejectReason' required='N'/>
   <field name='TotalAffectedOrders' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='SecurityList' msgtype='y' msgcat='app'>
   <field name='SecurityReqID' required='Y'/>
   <field name='SecurityResponseID' required='Y'/>
   <field name='SecurityRequestResult' required='Y'/>
   <field name='TotNoRelatedSym' required='N'/>
   <field name='LastFragment' required='N'/>
   <group name='NoRelatedSym' required='N'>
    <field name='Symbol' required='Y'/>
    <field name='SecurityDesc' required='N'/>
    <field name='EncodedSecurityDescLen' required='N'/>
    <field name='EncodedSecurityDesc' required='N'/>
    <field name='Currency' required='N'/>
    <field name='RoundLot' required='N'/>
    <field name='Text' required='N'/>
    <field name='LowLimitPrice' required='N'/>
    <field name='HighLimitPrice' required='N'/>
    <field name='PriceCollar' required='N'/>
    <field name='StaticCorridor' required='N'/>
    <field name='DynamicCorridor' required='N'/>
    <field name='AuctionCorridor' required='N'/>
    <field name='MinimumValue' required='N'/>
    <field name='ContractCap' required='N'/>
    <field name='ContractExpiry' required='N'/>
    <field name='FinalPrice' required='N'/>
    <group name='NoTickRules' required='N'>
     <field name='StartTickPriceRange' required='Y'/>
     <field name='TickIncrement' required='N'/>
    </group>
   </group>
  </message>
  <message name='SecurityDefinition' msgtype='d' msgcat='app'>
   <field name='SecurityReqID' required='Y'/>
   <field name='SecurityResponseID' required='Y'/>
   <field name='SecurityResponseType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='SecurityDesc' required='N'/>
   <field name='EncodedSecurityDescLen' required='N'/>
   <field name='EncodedSecurityDesc' required='N'/>
   <field name='Currency' required='N'/>
   <field name='RoundLot' required='N'/>
   <field name='Text' required='N'/>
   <field name='LowLimitPrice' required='N'/>
   <field name='HighLimitPrice' required='N'/>
   <field name='PriceCollar' required='N'/>
   <field name='StaticCorridor' required='N'/>
   <field name='DynamicCorridor' required='N'/>
   <field name='AuctionCorridor' required='N'/>
   <field name='MinimumValue' required='N'/>
   <field name='ContractCap' required='N'/>
   <field name='ContractExpiry' required='N'/>
   <field name='FinalPrice' required='N'/>
   <group name='NoTickRules' required='N'>
    <field name='StartTickPriceRange' required='Y'/>
    <field name='TickIncrement' required='N'/>
   </group>
  </message>
  <message name='TradingSessionStatus' msgtype='h' msgcat='app'>
   <field name='TradingSessionID' required='Y'/>
   <field name='TradSesStatus' required='Y'/>
   <field name='TradSesReqID' required='N'/>
   <field name='UnsolicitedIndicator' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='RequestForPositionsAck' msgtype='AO' msgcat='app'>
   <field name='PosMaintRptID' required='Y'/>
   <field name='PosReqResult' required='Y'/>
   <field name='PosReqStatus' required='Y'/>
   <field name='Account' required='Y'/>
   <field name='AccountType' required='Y'/>
   <field name='PosReqID' required='N'/>
   <field name='TotalNumPosReports' required='N'/>
   <field name='Text' required='N'/>
   <field name='PositionCursor' required='N'/>
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='Y'/>
    <field name='PartyIDSource' required='N'/>
    <field name='PartyRole' required='N'/>
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='Y'/>
     <field name='PartySubIDType' required='N'/>
    </group>
   </group>
  </message>
  <message name='PositionReport' msgtype='AP' msgcat='app'>
   <field name='PosMaintRptID' required='Y'/>
   <field name='PosReqResult' required='Y'/>
   <field name='ClearingBusinessDate' required='Y'/>
   <field name='Account' required='Y'/>
   <field name='AccountType' required='Y'/>
   <field name='SettlPrice' required='Y'/>
   <field name='SettlPriceType' required='Y'/>
   <field name='PriorSettlPrice' required='Y'/>
   <field name='PosReqID' required='N'/>
   <field name='PosReqType' required='N'/>
   <field name='TotalNumPosReports' required='N'/>
   <field name='UnsolicitedIndicator' required='N'/>
   <field name='Symbol' required='N'/>
   <field name='Currency' required='N'/>
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='Y'/>
    <field name='PartyIDSource' required='N'/>
    <field name='PartyRole' required='N'/>
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='Y'/>
     <field name='PartySubIDType' required='N'/>
    </group>
   </group>
   <group name='NoPositions' required='N'>
    <field name='PosType' required='Y'/>
    <field name='LongQty' required='N'/>
    <field name='ShortQty' required='N'/>
   </group>
   <group name='NoPosAmt' required='N'>
    <field name='PosAmtType' required='Y'/>
    <field name='PosAmt' required='N'/>
   </group>
  </message>
  <message name='MassQuoteAcknowledgement' msgtype='b' msgcat='app'>
   <field name='QuoteStatus' required='Y'/>
   <field name='QuoteID' required='N'/>
   <field name='QuoteRejectReason' required='N'/>
   <field name='Text' required='N'/>
   <group name='NoQuoteSets' required='N'>
    <field name='QuoteSetID' required='Y'/>
    <group name='NoQuoteEntries' required='N'>
     <field name='QuoteEntryID' required='Y'/>
     <field name='Symbol' required='N'/>
     <field name='QuoteEntryRejectReason' required='N'/>
    </group>
   </group>
  </message>
  <message name='LedgerReport' msgtype='UX' msgcat='app'>
   <field name='ExecID' required='Y'/>
   <field name='LedgerResult' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <field name='LedgerReqID' required='N'/>
   <field name='RefMsgType' required='N'/>
   <field name='FirstRequest' required='N'/>
   <field name='LedgerAccount' required='N'/>
   <field name='AccountNumber' required='N'/>
   <field name='HoldID' required='N'/>
   <field name='HoldAction' required='N'/>
   <field name='SentBy' required='N'/>
   <field name='DebitNumber' required='N'/>
   <field name='CreditNumber' required='N'/>
   <field name='Currency' required='N'/>
   <field name='TransferAmount' required='N'/>
   <field name='ReleasedAmount' required='N'/>
   <field name='TransferUnits' required='N'/>
   <field name='TransferMode' required='N'/>
   <field name='ExpireTime' required='N'/>
   <field name='AvailableBalance' required='N'/>
   <field name='WithheldBalance' required='N'/>
   <field name='TransferCode' required='N'/>
   <field name='TransferReference' required='N'/>
   <field name='LegNumber' required='N'/>
   <field name='LegCount' required='N'/>
   <field name='LedgerRejReason' required='N'/>
   <field name='LedgerRejDetail' required='N'/>
   <field name='BatchID' required='N'/>
   <field name='OperationNumber' required='N'/>
   <field name='LogPosition' required='N'/>
   <field name='RequestHash' required='N'/>
   <field name='CreditAvailable' required='N'/>
   <field name='HistoryID' required='N'/>
   <field name='Text' required='N'/>
  </message>
 </messages>
 <trailer>
  <field name='SignatureLength' required='N'/>
  <field name='Signature' required='N'/>
  <field name='CheckSum' required='Y'/>
 </trailer>
 <components/>
 <fields>
  <field number='1' name='Account' type='STRING'/>
  <field number='6' name='AvgPx' type='FLOAT'/>
  <field number='7' name='BeginSeqNo' type='INT'/>
  <field number='8' name='BeginString' type='STRING'/>
  <field number='9' name='BodyLength' type='INT'/>
  <field number='10' name='CheckSum' type='STRING'/>
  <field number='11' name='ClOrdID' type='STRING'/>
  <field number='12' name='Commission' type='FLOAT'/>
  <field number='13' name='CommType' type='CHAR'>
   <value enum='3' description='ABSOLUTE'/>
  </field>
  <field number='14' name='CumQty' type='FLOAT'/>
  <field number='15' name='Currency' type='STRING'/>
  <field number='16' name='EndSeqNo' type='INT'/>
  <field number='17' name='ExecID' type='STRING'/>
  <field number='18' name='ExecInst' type='MULTIPLEVALUESTRING'>
   <value enum='6' description='PARTICIPATE_DONT_INITIATE'/>
  </field>
  <field number='19' name='ExecRefID' type='STRING'/>
  <field number='22' name='SecurityIDSource' type='CHAR'/>
  <field number='31' name='LastPx' type='FLOAT'/>
  <field number='32' name='LastQty' type='FLOAT'/>
  <field number='33' name='NoLinesOfText' type='INT'/>
  <field number='34' name='MsgSeqNum' type='INT'/>
  <field number='35' name='MsgType' type='STRING'/>
  <field number='36' name='NewSeqNo' type='INT'/>
  <field number='37' name='OrderID' type='STRING'/>
  <field number='38' name='OrderQty' type='FLOAT'/>
  <field number='39' name='OrdStatus' type='CHAR'>
   <value enum='0' description='NEW'/>
   <value enum='1' description='PARTIALLY_FILLED'/>
   <value enum='2' description='FILLED'/>
   <value enum='4' description='CANCELED'/>
   <value enum='8' description='REJECTED'/>
   <value enum='C' description='EXPIRED'/>
  </field>
  <field number='40' name='OrdType' type='CHAR'>
   <value enum='1' description='MARKET'/>
   <value enum='2' description='LIMIT'/>
   <value enum='3' description='STOP'/>
   <value enum='4' description='STOP_LIMIT'/>
  </field>
  <field number='41' name='OrigClOrdID' type='STRING'/>
  <field number='43' name='PossDupFlag' type='BOOLEAN'/>
  <field number='44' name='Price' type='FLOAT'/>
  <field number='45' name='RefSeqNum' type='INT'/>
  <field number='48' name='SecurityID' type='STRING'/>
  <field number='49' name='SenderCompID' type='STRING'/>
  <field number='50' name='SenderSubID' type='STRING'/>
  <field number='52' name='SendingTime' type='UTCTIMESTAMP'/>
  <field number='54' name='Side' type='CHAR'>
   <value enum='1' description='BUY'/>
   <value enum='2' description='SELL'/>
   <value enum='5' description='SELL_SHORT'/>
   <value enum='6' description='SELL_SHORT_EXEMPT'/>
   <value enum='7' description='UNDISCLOSED'/>
  </field>
  <field number='55' name='Symbol' type='STRING'/>
  <field number='56' name='TargetCompID' type='STRING'/>
  <field number='57' name='TargetSubID' type='STRING'/>
  <field number='58' name='Text' type='STRING'/>
  <field number='59' name='TimeInForce' type='CHAR'>
   <value enum='0' description='DAY'/>
   <value enum='1' description='GOOD_TILL_CANCEL'/>
   <value enum='2' description='AT_THE_OPENING'/>
   <value enum='3' description='IMMEDIATE_OR_CANCEL'/>
   <value enum='4' description='FILL_OR_KILL'/>
   <value enum='6' description='GOOD_TILL_DATE'/>
   <value enum='7' description='AT_THE_CLOSE'/>
  </field>
  <field number='60' name='TransactTime' type='UTCTIMESTAMP'/>
  <field number='62' name='ValidUntilTime' type='UTCTIMESTAMP'/>
  <field number='64' name='SettlDate' type='LOCALMKTDATE'/>
  <field number='89' name='Signature' type='DATA'/>
  <field number='93' name='SignatureLength' type='INT'/>
  <field number='95' name='RawDataLength' type='INT'/>
  <field number='96' name='RawData' type='DATA'/>
  <field number='97' name='PossResend' type='BOOLEAN'/>
  <field number='98' name='EncryptMethod' type='INT'>
   <value enum='0' description='NONE'/>
  </field>
  <field number='99' name='StopPx' type='FLOAT'/>
  <field number='102' name='CxlRejReason' type='INT'>
   <value enum='0' description='TOO_LATE_TO_CANCEL'/>
   <value enum='1' description='UNKNOWN_ORDER'/>
   <value enum='2' description='BROKER_OPTION'/>
   <value enum='6' description='DUPLICATE_CLORDID'/>
   <value enum='99' description='OTHER'/>
  </field>
  <field number='103' name='OrdRejReason' type='INT'>
   <value enum='0' description='BROKER_OPTION'/>
   <value enum='1' description='UNKNOWN_SYMBOL'/>
   <value enum='2' description='EXCHANGE_CLOSED'/>
   <value enum='3' description='ORDER_EXCEEDS_LIMIT'/>
   <value enum='4' description='TOO_LATE_TO_ENTER'/>
   <value enum='5' description='UNKNOWN_ORDER'/>
   <value enum='6' description='DUPLICATE_ORDER'/>
   <value enum='11' description='UNSUPPORTED_ORDER_CHARACTERISTIC'/>
   <value enum='13' description='INCORRECT_QUANTITY'/>
   <value enum='15' description='UNKNOWN_ACCOUNT'/>
   <value enum='99' description='OTHER'/>
  </field>
  <field number='107' name='SecurityDesc' type='STRING'/>
  <field number='108' name='HeartBtInt' type='INT'/>
  <field number='110' name='MinQty' type='FLOAT'/>
  <field number='111' name='MaxFloor' type='FLOAT'/>
  <field number='112' name='TestReqID' type='STRING'/>
  <field number='115' name='OnBehalfOfCompID' type='STRING'/>
  <field number='116' name='OnBehalfOfSubID' type='STRING'/>
  <field number='117' name='QuoteID' type='STRING'/>
  <field number='122' name='OrigSendingTime' type='UTCTIMESTAMP'/>
  <field number='123' name='GapFillFlag' type='BOOLEAN'/>
  <field number='126' name='ExpireTime' type='UTCTIMESTAMP'/>
  <field number='128' name='DeliverToCompID' type='STRING'/>
  <field number='129' name='DeliverToSubID' type='STRING'/>
  <field number='132' name='BidPx' type='FLOAT'/>
  <field number='133' name='OfferPx' type='FLOAT'/>
  <field number='134' name='BidSize' type='FLOAT'/>
  <field number='135' name='OfferSize' type='FLOAT'/>
  <field number='141' name='ResetSeqNumFlag' type='BOOLEAN'/>
  <field number='142' name='SenderLocationID' type='STRING'/>
  <field number='143' name='TargetLocationID' type='STRING'/>
  <field number='144' name='OnBehalfOfLocationID' type='STRING'/>
  <field number='145' name='DeliverToLocationID' type='STRING'/>
  <field number='146' name='NoRelatedSym' type='INT'/>
  <field number='148' name='Headline' type='STRING'/>
  <field number='150' name='ExecType' type='CHAR'>
   <value enum='0' description='NEW'/>
   <value enum='4' description='CANCELED'/>
   <value enum='5' description='REPLACED'/>
   <value enum='8' description='REJECTED'/>
   <value enum='C' description='EXPIRED'/>
   <value enum='D' description='RESTATED'/>
   <value enum='F' description='TRADE'/>
   <value enum='G' description='TRADE_CORRECT'/>
   <value enum='H' description='TRADE_CANCEL'/>
   <value enum='I' description='ORDER_STATUS'/>
  </field>
  <field number='151' name='LeavesQty' type='FLOAT'/>
  <field number='152' name='CashOrderQty' type='FLOAT'/>
  <field number='167' name='SecurityType' type='STRING'/>
  <field number='263' name='SubscriptionRequestType' type='CHAR'>
   <value enum='0' description='SNAPSHOT'/>
   <value enum='1' description='SNAPSHOT_AND_UPDATES'/>
   <value enum='2' description='DISABLE_PREVIOUS_SNAPSHOT'/>
  </field>
  <field number='293' name='DefBidSize' type='FLOAT'/>
  <field number='294' name='DefOfferSize' type='FLOAT'/>
  <field number='295' name='NoQuoteEntries' type='INT'/>
  <field number='296' name='NoQuoteSets' type='INT'/>
  <field number='297' name='QuoteStatus' type='INT'>
   <value enum='0' description='ACCEPTED'/>
   <value enum='1' description='CANCELED_FOR_SYMBOL'/>
   <value enum='4' description='CANCELED_ALL'/>
   <value enum='5' description='REJECTED'/>
  </field>
  <field number='298' name='QuoteCancelType' type='INT'>
   <value enum='1' description='CANCEL_FOR_SYMBOL'/>
   <value enum='4' description='CANCEL_ALL_QUOTES'/>
  </field>
  <field number='299' name='QuoteEntryID' type='STRING'/>
  <field number='300' name='QuoteRejectReason' type='INT'/>
  <field number='301' name='QuoteResponseLevel' type='INT'/>
  <field number='302' name='QuoteSetID' type='STRING'/>
  <field number='304' name='TotNoQuoteEntries' type='INT'/>
  <field number='311' name='UnderlyingSymbol' type='STRING'/>
  <field number='320' name='SecurityReqID' type='STRING'/>
  <field number='321' name='SecurityRequestType' type='INT'>
   <value enum='0' description='REQUEST_SECURITY_IDENTITY_AND_SPECIFICATIONS'/>
   <value enum='3' description='REQUEST_LIST_SECURITIES'/>
  </field>
  <field number='322' name='SecurityResponseID' type='STRING'/>
  <field number='323' name='SecurityResponseType' type='INT'>
   <value enum='1' description='ACCEPT_SECURITY_PROPOSAL_AS_IS'/>
   <value enum='5' description='REJECT_SECURITY_PROPOSAL'/>
   <value enum='6' description='CAN_NOT_MATCH_SELECTION_CRITERIA'/>
  </field>
  <field number='325' name='UnsolicitedIndicator' type='BOOLEAN'/>
  <field number='335' name='TradSesReqID' type='STRING'/>
  <field number='336' name='TradingSessionID' type='STRING'/>
  <field number='340' name='TradSesStatus' type='INT'>
   <value enum='1' description='HALTED'/>
   <value enum='2' description='OPEN'/>
   <value enum='3' description='CLOSED'/>
   <value enum='4' description='PRE_OPEN'/>
   <value enum='5' description='PRE_CLOSE'/>
  </field>
  <field number='347' name='MessageEncoding' type='STRING'/>
  <field number='350' name='EncodedSecurityDescLen' type='INT'/>
  <field number='351' name='EncodedSecurityDesc' type='DATA'/>
  <field number='367' name='QuoteSetValidUntilTime' type='UTCTIMESTAMP'/>
  <field number='368' name='QuoteEntryRejectReason' type='INT'/>
  <field number='371' name='RefTagID' type='INT'/>
  <field number='372' name='RefMsgType' type='STRING'/>
  <field number='373' name='SessionRejectReason' type='INT'/>
  <field number='377' name='SolicitedFlag' type='BOOLEAN'/>
  <field number='378' name='ExecRestatementReason' type='INT'>
   <value enum='4' description='BROKER_OPTION'/>
   <value enum='5' description='PARTIAL_DECLINE_OF_ORDERQTY'/>
   <value enum='8' description='MARKET_OPTION'/>
  </field>
  <field number='379' name='BusinessRejectRefID' type='STRING'/>
  <field number='380' name='BusinessRejectReason' type='INT'>
   <value enum='0' description='OTHER'/>
   <value enum='1' description='UNKNOWN_ID'/>
   <value enum='2' description='UNKNOWN_SECURITY'/>
   <value enum='3' description='UNSUPPORTED_MESSAGE_TYPE'/>
   <value enum='4' description='APPLICATION_NOT_AVAILABLE'/>
   <value enum='5' description='CONDITIONALLY_REQUIRED_FIELD_MISSING'/>
  </field>
  <field number='393' name='TotNoRelatedSym' type='INT'/>
  <field number='432' name='ExpireDate' type='LOCALMKTDATE'/>
  <field number='434' name='CxlRejResponseTo' type='CHAR'>
   <value enum='1' description='ORDER_CANCEL_REQUEST'/>
   <value enum='2' description='ORDER_CANCEL_REPLACE_REQUEST'/>
  </field>
  <field number='447' name='PartyIDSource' type='CHAR'/>
  <field number='448' name='PartyID' type='STRING'/>
  <field number='452' name='PartyRole' type='INT'/>
  <field number='453' name='NoPartyIDs' type='INT'/>
  <field number='523' name='PartySubID' type='STRING'/>
  <field number='526' name='SecondaryClOrdID' type='STRING'/>
  <field number='527' name='SecondaryExecID' type='STRING'/>
  <field number='528' name='OrderCapacity' type='CHAR'/>
  <field number='529' name='OrderRestrictions' type='MULTIPLEVALUESTRING'/>
  <field number='530' name='MassCancelRequestType' type='CHAR'>
   <value enum='1' description='CANCEL_ORDERS_FOR_A_SECURITY'/>
   <value enum='2' description='CANCEL_ORDERS_FOR_AN_UNDERLYING'/>
   <value enum='3' description='CANCEL_ORDERS_FOR_A_PRODUCT'/>
   <value enum='4' description='CANCEL_ORDERS_FOR_A_CFICODE'/>
   <value enum='5' description='CANCEL_ORDERS_FOR_A_SECURITYTYPE'/>
   <value enum='6' description='CANCEL_ORDERS_FOR_A_TRADING_SESSION'/>
   <value enum='7' description='CANCEL_ALL_ORDERS'/>
  </field>
  <field number='531' name='MassCancelResponse' type='CHAR'>
   <value enum='0' description='CANCEL_REQUEST_REJECTED'/>
   <value enum='1' description='CANCEL_ORDERS_FOR_A_SECURITY'/>
   <value enum='7' description='CANCEL_ALL_ORDERS'/>
  </field>
  <field number='532' name='MassCancelRejectReason' type='INT'>
   <value enum='0' description='MASS_CANCEL_NOT_SUPPORTED'/>
   <value enum='1' description='INVALID_OR_UNKNOWN_SECURITY'/>
   <value enum='99' description='OTHER'/>
  </field>
  <field number='533' name='TotalAffectedOrders' type='INT'/>
  <field number='537' name='QuoteType' type='INT'/>
  <field number='553' name='Username' type='STRING'/>
  <field number='554' name='Password' type='STRING'/>
  <field number='559' name='SecurityListRequestType' type='INT'>
   <value enum='0' description='SYMBOL'/>
   <value enum='4' description='ALL_SECURITIES'/>
  </field>
  <field number='560' name='SecurityRequestResult' type='INT'>
   <value enum='0' description='VALID_REQUEST'/>
   <value enum='1' description='INVALID_OR_UNSUPPORTED_REQUEST'/>
   <value enum='2' description='NO_INSTRUMENTS_FOUND'/>
  </field>
  <field number='561' name='RoundLot' type='FLOAT'/>
  <field number='581' name='AccountType' type='INT'/>
  <field number='582' name='CustOrderCapacity' type='INT'/>
  <field number='583' name='ClOrdLinkID' type='STRING'/>
  <field number='584' name='MassStatusReqID' type='STRING'/>
  <field number='585' name='MassStatusReqType' type='INT'>
   <value enum='1' description='STATUS_FOR_ORDERS_FOR_A_SECURITY'/>
   <value enum='7' description='STATUS_FOR_ALL_ORDERS'/>
  </field>
  <field number='702' name='NoPositions' type='INT'/>
  <field number='703' name='PosType' type='STRING'>
   <value enum='TOT' description='TOTAL_TRANSACTION_QTY'/>
   <value enum='DLV' description='DELIVERY_QTY'/>
  </field>
  <field number='704' name='LongQty' type='FLOAT'/>
  <field number='705' name='ShortQty' type='FLOAT'/>
  <field number='707' name='PosAmtType' type='STRING'>
   <value enum='IMTM' description='INCREMENTAL_MARK_TO_MARKET_AMOUNT'/>
   <value enum='TVAR' description='TRADE_VARIATION_AMOUNT'/>
   <value enum='CASH' description='CASH_AMOUNT'/>
  </field>
  <field number='708' name='PosAmt' type='FLOAT'/>
  <field number='710' name='PosReqID' type='STRING'/>
  <field number='715' name='ClearingBusinessDate' type='LOCALMKTDATE'/>
  <field number='721' name='PosMaintRptID' type='STRING'/>
  <field number='724' name='PosReqType' type='INT'>
   <value enum='0' description='POSITIONS'/>
  </field>
  <field number='725' name='ResponseTransportType' type='INT'/>
  <field number='727' name='TotalNumPosReports' type='INT'/>
  <field number='728' name='PosReqResult' type='INT'>
   <value enum='0' description='VALID_REQUEST'/>
   <value enum='1' description='INVALID_OR_UNSUPPORTED_REQUEST'/>
   <value enum='2' description='NO_POSITIONS_FOUND'/>
   <value enum='3' description='NOT_AUTHORIZED'/>
   <value enum='99' description='OTHER'/>
  </field>
  <field number='729' name='PosReqStatus' type='INT'>
   <value enum='0' description='COMPLETED'/>
   <value enum='1' description='COMPLETED_WITH_WARNINGS'/>
   <value enum='2' description='REJECTED'/>
  </field>
  <field number='730' name='SettlPrice' type='FLOAT'/>
  <field number='731' name='SettlPriceType' type='INT'>
   <value enum='1' description='FINAL'/>
   <value enum='2' description='THEORETICAL'/>
  </field>
  <field number='734' name='PriorSettlPrice' type='FLOAT'/>
  <field number='753' name='NoPosAmt' type='INT'/>
  <field number='789' name='NextExpectedMsgSeqNum' type='INT'/>
  <field number='790' name='OrdStatusReqID' type='STRING'/>
  <field number='797' name='CopyMsgIndicator' type='BOOLEAN'/>
  <field number='802' name='NoPartySubIDs' type='INT'/>
  <field number='803' name='PartySubIDType' type='INT'/>
  <field number='851' name='LastLiquidityInd' type='INT'>
   <value enum='1' description='ADDED_LIQUIDITY'/>
   <value enum='2' description='REMOVED_LIQUIDITY'/>
  </field>
  <field number='893' name='LastFragment' type='BOOLEAN'/>
  <field number='911' name='TotNumReports' type='INT'/>
  <field number='912' name='LastRptRequested' type='BOOLEAN'/>
  <field number='1148' name='LowLimitPrice' type='FLOAT'/>
  <field number='1149' name='HighLimitPrice' type='FLOAT'/>
  <field number='1205' name='NoTickRules' type='INT'/>
  <field number='1206' name='StartTickPriceRange' type='FLOAT'/>
  <field number='1208' name='TickIncrement' type='FLOAT'/>
  <field number='2964' name='SelfMatchPreventionInstruction' type='INT'>
   <value enum='0' description='NONE'/>
   <value enum='1' description='CANCEL_AGGRESSIVE'/>
   <value enum='2' description='CANCEL_PASSIVE'/>
   <value enum='3' description='CANCEL_BOTH'/>
   <value enum='4' description='DECREMENT'/>
  </field>
  <field number='5001' name='LedgerReqID' type='STRING'/>
  <field number='5002' name='LedgerAccount' type='STRING'/>
  <field number='5003' name='DebitAccount' type='STRING'/>
  <field number='5004' name='CreditAccount' type='STRING'/>
  <field number='5005' name='TransferAmount' type='FLOAT'/>
  <field number='5006' name='TransferMode' type='CHAR'>
   <value enum='1' description='IMMEDIATE'/>
   <value enum='2' description='HOLD'/>
  </field>
  <field number='5007' name='HoldTimeout' type='INT'/>
  <field number='5008' name='AmountRule' type='CHAR'>
   <value enum='1' description='EXACT'/>
   <value enum='2' description='UP_TO_AVAILABLE'/>
  </field>
  <field number='5009' name='TransferCode' type='INT'/>
  <field number='5010' name='TransferReference' type='STRING'/>
  <field number='5011' name='HoldID' type='STRING'/>
  <field number='5012' name='HoldAction' type='CHAR'>
   <value enum='1' description='POST'/>
   <value enum='2' description='VOID'/>
   <value enum='3' description='EXPIRE'/>
  </field>
  <field number='5013' name='NoLedgerLegs' type='INT'/>
  <field number='5014' name='LegAmount' type='FLOAT'/>
  <field number='5015' name='LedgerResult' type='CHAR'>
   <value enum='0' description='DONE'/>
   <value enum='1' description='REPEATED'/>
   <value enum='8' description='REJECTED'/>
  </field>
  <field number='5016' name='AccountNumber' type='INT'/>
  <field number='5017' name='DebitNumber' type='INT'/>
  <field number='5018' name='CreditNumber' type='INT'/>
  <field number='5019' name='AvailableBalance' type='FLOAT'/>
  <field number='5020' name='WithheldBalance' type='FLOAT'/>
  <field number='5021' name='ReleasedAmount' type='FLOAT'/>
  <field number='5022' name='LegNumber' type='INT'/>
  <field number='5023' name='LegCount' type='INT'/>
  <field number='5024' name='LedgerRejReason' type='INT'/>
  <field number='5025' name='FirstRequest' type='INT'/>
  <field number='5026' name='TransferUnits' type='INT'/>
  <field number='5027' name='ToCluster' type='STRING'/>
  <field number='5028' name='SentBy' type='INT'/>
  <field number='5029' name='CancelAfter' type='INT'/>
  <field number='5030' name='BatchID' type='STRING'/>
  <field number='5031' name='OperationNumber' type='INT'/>
  <field number='5032' name='LogPosition' type='INT'/>
  <field number='5033' name='RequestHash' type='STRING'/>
  <field number='5034' name='LedgerRejDetail' type='INT'/>
  <field number='5035' name='CreditAvailable' type='FLOAT'/>
  <field number='5036' name='HistoryID' type='STRING'/>
  <field number='5037' name='ProtectionFills' type='INT'/>
  <field number='5038' name='ProtectionWindow' type='INT'/>
  <field number='5039' name='ProtectionReset' type='BOOLEAN'/>
  <field number='5040' name='QuotePostOnly' type='BOOLEAN'/>
  <field number='5041' name='WholeParticipant' type='BOOLEAN'/>
  <field number='5042' name='KillSwitch' type='BOOLEAN'/>
  <field number='5043' name='ProtectionQty' type='FLOAT'/>
  <field number='5044' name='ProtectionNetQty' type='FLOAT'/>
  <field number='5045' name='ProtectionGroup' type='INT'/>
  <field number='5046' name='PullAtHalt' type='BOOLEAN'/>
  <field number='5047' name='PullOnDisconnect' type='BOOLEAN'/>
  <field number='5048' name='FullTerms' type='BOOLEAN'/>
  <field number='5049' name='PriceCollar' type='FLOAT'/>
  <field number='5050' name='StaticCorridor' type='FLOAT'/>
  <field number='5051' name='DynamicCorridor' type='FLOAT'/>
  <field number='5052' name='AuctionCorridor' type='FLOAT'/>
  <field number='5053' name='MinimumValue' type='FLOAT'/>
  <field number='5054' name='StopLossPx' type='FLOAT'/>
  <field number='5055' name='StopLossLimitPx' type='FLOAT'/>
  <field number='5056' name='TrailTicks' type='INT'/>
  <field number='5057' name='TrailBasisPoints' type='INT'/>
  <field number='5058' name='ReduceOnly' type='BOOLEAN'/>
  <field number='5059' name='PositionCursor' type='INT'/>
  <field number='5060' name='ContractCap' type='FLOAT'/>
  <field number='5061' name='ContractExpiry' type='UTCTIMESTAMP'/>
  <field number='5062' name='FinalPrice' type='FLOAT'/>
  <field number='35002' name='CancelOnDisconnectType' type='INT'>
   <value enum='0' description='NEVER'/>
   <value enum='1' description='DISCONNECT'/>
   <value enum='2' description='LOGOUT'/>
   <value enum='3' description='DISCONNECT_OR_LOGOUT'/>
  </field>
  <field number='35003' name='CODTimeoutWindow' type='INT'/>
 </fields>
</fix>

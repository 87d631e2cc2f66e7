<?xml version="1.0" encoding="UTF-8"?>
<!-- Generated from shared/sbe. docs/BINARY.md describes the framing and the session. -->
<sbe:messageSchema xmlns:sbe="http://fixprotocol.io/2016/sbe" package="lockstep" id="19539" version="0" byteOrder="littleEndian">
  <types>
    <composite name="messageHeader">
      <type name="blockLength" primitiveType="uint16"/>
      <type name="templateId" primitiveType="uint16"/>
      <type name="schemaId" primitiveType="uint16"/>
      <type name="version" primitiveType="uint16"/>
    </composite>
    <composite name="groupSizeEncoding">
      <type name="blockLength" primitiveType="uint16"/>
      <type name="numInGroup" primitiveType="uint16"/>
    </composite>
    <composite name="VarString">
      <type name="length" primitiveType="uint16"/>
      <type name="varData" primitiveType="uint8" length="0" characterEncoding="UTF-8"/>
    </composite>
    <composite name="VarData">
      <type name="length" primitiveType="uint16"/>
      <type name="varData" primitiveType="uint8" length="0"/>
    </composite>
    <composite name="Int128" description="high * 2^64 + low">
      <type name="low" primitiveType="uint64"/>
      <type name="high" primitiveType="int64"/>
    </composite>
    <composite name="Uint128" description="high * 2^64 + low">
      <type name="low" primitiveType="uint64"/>
      <type name="high" primitiveType="uint64"/>
    </composite>
    <type name="Bytes16" primitiveType="uint8" length="16"/>
    <type name="Bytes32" primitiveType="uint8" length="32"/>
    <enum name="BooleanType" encodingType="uint8">
      <validValue name="False">0</validValue>
      <validValue name="True">1</validValue>
    </enum>
    <enum name="CancelReason" encodingType="uint8">
      <validValue name="Requested">1</validValue>
      <validValue name="ImmediateRemainder">2</validValue>
      <validValue name="NoLiquidity">3</validValue>
      <validValue name="FillOrKill">4</validValue>
      <validValue name="MinimumQuantity">5</validValue>
      <validValue name="SelfTrade">6</validValue>
      <validValue name="Expired">7</validValue>
      <validValue name="AuctionRemainder">8</validValue>
      <validValue name="MassCancel">9</validValue>
      <validValue name="Operator">10</validValue>
      <validValue name="ParticipantStopped">11</validValue>
      <validValue name="ClientGone">12</validValue>
    </enum>
    <enum name="CancelWhen" encodingType="uint8">
      <validValue name="Never">0</validValue>
      <validValue name="Disconnected">1</validValue>
      <validValue name="LoggedOut">2</validValue>
      <validValue name="Gone">3</validValue>
    </enum>
    <enum name="ExecutionKind" encodingType="uint8">
      <validValue name="Accepted">1</validValue>
      <validValue name="Filled">2</validValue>
      <validValue name="Cancelled">3</validValue>
      <validValue name="Replaced">4</validValue>
      <validValue name="Triggered">5</validValue>
      <validValue name="Restated">6</validValue>
      <validValue name="Status">7</validValue>
      <validValue name="Busted">8</validValue>
      <validValue name="Corrected">9</validValue>
    </enum>
    <enum name="HoldAction" encodingType="uint8">
      <validValue name="Post">1</validValue>
      <validValue name="Void">2</validValue>
      <validValue name="Expire">3</validValue>
    </enum>
    <enum name="Liquidity" encodingType="uint8">
      <validValue name="Maker">1</validValue>
      <validValue name="Taker">2</validValue>
      <validValue name="Auction">3</validValue>
    </enum>
    <enum name="MassScope" encodingType="uint8">
      <validValue name="Session">1</validValue>
      <validValue name="Instrument">2</validValue>
      <validValue name="Account">3</validValue>
      <validValue name="Participant">4</validValue>
      <validValue name="Everything">5</validValue>
    </enum>
    <enum name="OperationKind" encodingType="uint8">
      <validValue name="Open">1</validValue>
      <validValue name="Transfer">2</validValue>
      <validValue name="Hold">3</validValue>
      <validValue name="Post">4</validValue>
      <validValue name="Void">5</validValue>
      <validValue name="Legs">6</validValue>
      <validValue name="Send">7</validValue>
    </enum>
    <enum name="OrderStatus" encodingType="uint8">
      <validValue name="New">1</validValue>
      <validValue name="PartiallyFilled">2</validValue>
      <validValue name="Filled">3</validValue>
      <validValue name="Cancelled">4</validValue>
      <validValue name="Rejected">5</validValue>
      <validValue name="Expired">6</validValue>
    </enum>
    <enum name="OrderType" encodingType="uint8">
      <validValue name="Market">1</validValue>
      <validValue name="Limit">2</validValue>
      <validValue name="Stop">3</validValue>
      <validValue name="StopLimit">4</validValue>
    </enum>
    <enum name="Outcome" encodingType="uint8">
      <validValue name="Done">1</validValue>
      <validValue name="Repeated">2</validValue>
      <validValue name="Rejected">3</validValue>
    </enum>
    <enum name="Phase" encodingType="uint8">
      <validValue name="Closed">1</validValue>
      <validValue name="PreOpen">2</validValue>
      <validValue name="OpeningAuction">3</validValue>
      <validValue name="Continuous">4</validValue>
      <validValue name="ClosingAuction">5</validValue>
      <validValue name="Halted">6</validValue>
    </enum>
    <enum name="QuoteAction" encodingType="uint8">
      <validValue name="Quote">1</validValue>
      <validValue name="Cancel">2</validValue>
      <validValue name="CancelAll">3</validValue>
    </enum>
    <enum name="QuoteStatus" encodingType="uint8">
      <validValue name="Accepted">1</validValue>
      <validValue name="Cancelled">2</validValue>
      <validValue name="CancelledAll">3</validValue>
      <validValue name="Rejected">4</validValue>
      <validValue name="Suspended">5</validValue>
      <validValue name="Pulled">6</validValue>
    </enum>
    <enum name="RefusalDetail" encodingType="uint8">
      <validValue name="LinkedFailed">1</validValue>
      <validValue name="InvalidChain">2</validValue>
      <validValue name="UpperBound">3</validValue>
      <validValue name="NoCreditRight">4</validValue>
      <validValue name="SetByOperator">5</validValue>
      <validValue name="TransitAccount">6</validValue>
      <validValue name="ReservedName">7</validValue>
      <validValue name="LinkChanged">8</validValue>
      <validValue name="KeyNotPermitted">9</validValue>
      <validValue name="OverQuota">10</validValue>
    </enum>
    <enum name="RejectCode" encodingType="uint8">
      <validValue name="Malformed">1</validValue>
      <validValue name="TooLong">2</validValue>
      <validValue name="Invalid">3</validValue>
      <validValue name="Busy">4</validValue>
    </enum>
    <enum name="RejectReason" encodingType="uint8">
      <validValue name="UnknownInstrument">1</validValue>
      <validValue name="DuplicateClOrdId">2</validValue>
      <validValue name="ZeroQuantity">3</validValue>
      <validValue name="OffLot">4</validValue>
      <validValue name="QuantityTooLarge">5</validValue>
      <validValue name="PriceNotPositive">6</validValue>
      <validValue name="OffTick">7</validValue>
      <validValue name="PriceTooLarge">8</validValue>
      <validValue name="UnknownOrder">9</validValue>
      <validValue name="TooLate">10</validValue>
      <validValue name="OrderMismatch">11</validValue>
      <validValue name="QuantityBelowFilled">12</validValue>
      <validValue name="BookFull">13</validValue>
      <validValue name="NotLoggedOn">14</validValue>
      <validValue name="InstrumentRefused">15</validValue>
      <validValue name="UnsupportedOrder">16</validValue>
      <validValue name="NotInThisPhase">17</validValue>
      <validValue name="OutsideBands">18</validValue>
      <validValue name="OutsideCollar">19</validValue>
      <validValue name="WouldTake">20</validValue>
      <validValue name="StopPriceRefused">21</validValue>
      <validValue name="DisplayRefused">22</validValue>
      <validValue name="MinimumRefused">23</validValue>
      <validValue name="ExpiryRefused">24</validValue>
      <validValue name="UnknownAccount">25</validValue>
      <validValue name="AccountNotPermitted">26</validValue>
      <validValue name="ParticipantStopped">27</validValue>
      <validValue name="OrderQtyLimit">28</validValue>
      <validValue name="OrderValueLimit">29</validValue>
      <validValue name="PositionLimit">30</validValue>
      <validValue name="DayVolumeLimit">31</validValue>
      <validValue name="OpenOrdersLimit">32</validValue>
      <validValue name="InsufficientFunds">33</validValue>
      <validValue name="InsufficientShares">34</validValue>
      <validValue name="UnknownTrade">35</validValue>
      <validValue name="UnknownParticipant">36</validValue>
      <validValue name="UnknownCurrency">37</validValue>
      <validValue name="AlreadyDefined">38</validValue>
      <validValue name="OutOfRange">39</validValue>
      <validValue name="PhaseNotReachable">40</validValue>
      <validValue name="MarketNotClosed">41</validValue>
      <validValue name="Quarantined">42</validValue>
      <validValue name="NotVerified">43</validValue>
      <validValue name="NotPermitted">44</validValue>
      <validValue name="DropCopyOnly">45</validValue>
      <validValue name="IdUnchecked">46</validValue>
      <validValue name="IdReused">47</validValue>
      <validValue name="AccountStatus">48</validValue>
      <validValue name="UnknownHold">49</validValue>
      <validValue name="AccountInUse">50</validValue>
      <validValue name="Unbalanced">51</validValue>
      <validValue name="AccountMoved">52</validValue>
    </enum>
    <enum name="RequestKind" encodingType="uint8">
      <validValue name="NewOrder">1</validValue>
      <validValue name="CancelOrder">2</validValue>
      <validValue name="ReplaceOrder">3</validValue>
      <validValue name="MassCancel">4</validValue>
      <validValue name="OrderStatus">5</validValue>
      <validValue name="OpenOrders">6</validValue>
    </enum>
    <enum name="SelfTrade" encodingType="uint8">
      <validValue name="Allow">0</validValue>
      <validValue name="CancelNewest">1</validValue>
      <validValue name="CancelOldest">2</validValue>
      <validValue name="CancelBoth">3</validValue>
      <validValue name="Decrement">4</validValue>
    </enum>
    <enum name="Side" encodingType="uint8">
      <validValue name="Buy">1</validValue>
      <validValue name="Sell">2</validValue>
    </enum>
    <enum name="TimeInForce" encodingType="uint8">
      <validValue name="Day">1</validValue>
      <validValue name="GoodTillCancel">2</validValue>
      <validValue name="ImmediateOrCancel">3</validValue>
      <validValue name="FillOrKill">4</validValue>
      <validValue name="GoodTillDate">5</validValue>
      <validValue name="AtTheOpen">6</validValue>
      <validValue name="AtTheClose">7</validValue>
    </enum>
    <enum name="Trading" encodingType="uint8">
      <validValue name="Allowed">1</validValue>
      <validValue name="Stopped">2</validValue>
    </enum>
  </types>
  <sbe:message name="Logon" id="1" blockLength="47" description="The first message of a client.">
    <field name="lastReport" id="1" type="uint64" description="The last report that the client has. Later ones are sent again. With 0 the gateway continues where it, or another one, has stopped."/>
    <field name="heartbeatSeconds" id="2" type="uint16" description="Seconds after which each side sends a Heartbeat if it has sent nothing else."/>
    <field name="cancelWhen" id="3" type="CancelWhen" presence="optional" description="When the session's orders are cancelled; null for what the exchange has configured."/>
    <field name="cancelAfterMs" id="4" type="uint32" description="With cancelWhen: the milliseconds that the client has to come back."/>
    <field name="tokenProof" id="5" type="Bytes32" description="Shows that the client has a token, for acting for others: BLAKE3 in its mode derive_key over the token, with the context &quot;lockstep token proof&quot;. Zeros for none."/>
    <data name="compId" id="6" type="VarString" description="The CompID of the session."/>
    <data name="password" id="7" type="VarString" description="Empty if the exchange requires none."/>
  </sbe:message>
  <sbe:message name="LogonAccepted" id="2" blockLength="8" description="The answer to a Logon. The reports that the client has missed follow, then Synchronized.">
    <field name="lastReport" id="1" type="uint64" description="The reports continue after this one."/>
  </sbe:message>
  <sbe:message name="Synchronized" id="3" blockLength="9" description="The client has every report up to its Logon. A request of an earlier connection that has no answer by now was not executed, and never will be.">
    <field name="lastReport" id="1" type="uint64" description="The position for the next Logon, until another report arrives."/>
    <field name="complete" id="2" type="BooleanType" description="False if the exchange no longer has some of the reports. Then a request without an answer may have been executed."/>
  </sbe:message>
  <sbe:message name="Heartbeat" id="4" blockLength="1" description="A sign of life, from either side.">
    <field name="reply" id="1" type="BooleanType" description="The other side answers with a Heartbeat at once."/>
  </sbe:message>
  <sbe:message name="Logout" id="5" blockLength="0" description="Ends the session or refuses a Logon, from either side. The other side answers the end of a session with a Logout.">
    <data name="text" id="1" type="VarString" description="The reason."/>
  </sbe:message>
  <sbe:message name="Reject" id="6" blockLength="11" description="The gateway has refused a message, and nothing was done. This can overtake the answers to earlier messages.">
    <field name="messageNumber" id="1" type="uint64" description="The number of the message on this connection. The Logon is number 1."/>
    <field name="rejectedTemplate" id="2" type="uint16" description="Its templateId."/>
    <field name="code" id="3" type="RejectCode" description="The kind of the reason."/>
    <data name="text" id="4" type="VarString" description="The reason, and what to do."/>
  </sbe:message>
  <sbe:message name="ReferenceDataRequest" id="7" blockLength="4" description="Asks for the numbers and decimals of currencies and instruments.">
    <field name="firstInstrument" id="1" type="uint32" description="The instruments from this number on; 0 for the first ones."/>
  </sbe:message>
  <sbe:message name="ReferenceData" id="8" blockLength="12" description="All currencies, and up to 500 instruments.">
    <field name="messageNumber" id="1" type="uint64" description="The number of the request on this connection."/>
    <field name="nextInstrument" id="2" type="uint32" description="The firstInstrument of a request for the rest; 0 if there are no more."/>
    <group name="currencies" id="3" blockLength="3" dimensionType="groupSizeEncoding" description="By number.">
      <field name="currency" id="4" type="uint16" description="Its number."/>
      <field name="decimals" id="5" type="uint8" description="Amounts are integers in units of 10^-decimals."/>
      <data name="code" id="6" type="VarString" description="Such as USD."/>
    </group>
    <group name="instruments" id="7" blockLength="24" dimensionType="groupSizeEncoding" description="By number.">
      <field name="instrument" id="8" type="uint32" description="Its number."/>
      <field name="priceDecimals" id="9" type="uint8" description="Prices are integers in units of 10^-decimals."/>
      <field name="quantityDecimals" id="10" type="uint8" description="The same for quantities."/>
      <field name="amountDecimals" id="11" type="uint8" description="The same for fees, and for the amount of an order."/>
      <field name="tick" id="12" type="int64" description="Prices are multiples of it."/>
      <field name="lot" id="13" type="uint64" description="Quantities are multiples of it."/>
      <field name="phase" id="14" type="Phase" description="Its trading phase now."/>
      <data name="symbol" id="15" type="VarString" description="Such as ACME."/>
    </group>
  </sbe:message>
  <sbe:message name="NewOrder" id="10" blockLength="81" description="A new order.">
    <field name="instrument" id="1" type="uint32" description="The number of the instrument."/>
    <field name="side" id="2" type="Side" description="Buy or sell."/>
    <field name="orderType" id="3" type="OrderType" description="Market, limit, stop or stop limit."/>
    <field name="timeInForce" id="4" type="TimeInForce" description="How long it stays."/>
    <field name="selfTrade" id="5" type="SelfTrade" presence="optional" description="Self-trade prevention; null for the participant's default."/>
    <field name="postOnly" id="6" type="BooleanType" description="It is rejected if it would trade at once."/>
    <field name="price" id="7" type="int64" description="The limit; 0 for an order without one."/>
    <field name="quantity" id="8" type="uint64" description="The whole quantity, including what is filled."/>
    <field name="stopPrice" id="9" type="int64" description="0 unless it is a stop order."/>
    <field name="displayQuantity" id="10" type="uint64" description="The quantity that the book shows; 0 for all."/>
    <field name="minimumQuantity" id="11" type="uint64" description="The least that must trade on entry; 0 for none."/>
    <field name="expireTime" id="12" type="uint64" description="Nanoseconds since 1970; 0 unless it is good till date."/>
    <field name="account" id="13" type="uint32" description="The number of the account; 0 for the participant's first one."/>
    <field name="amount" id="14" type="Int128" description="With a quantity of 0: the money to trade for, without fees. Otherwise 0."/>
    <field name="onBehalfOf" id="15" type="uint32" description="The API key or session whose request it is; 0 for the own session."/>
    <data name="requestId" id="16" type="VarString" description="The client order id, which the session uses once in a trading day."/>
  </sbe:message>
  <sbe:message name="CancelOrder" id="11" blockLength="17" description="Cancels an order.">
    <field name="instrument" id="1" type="uint32" description="The order's instrument."/>
    <field name="side" id="2" type="Side" description="The order's side."/>
    <field name="orderId" id="3" type="uint64" description="The exchange's number of the order, or 0."/>
    <field name="onBehalfOf" id="4" type="uint32" description="The API key or session whose request it is; 0 for the own session."/>
    <data name="requestId" id="5" type="VarString" description="A new client order id."/>
    <data name="originalId" id="6" type="VarString" description="A client order id of the order. It may be empty if orderId is given."/>
  </sbe:message>
  <sbe:message name="ReplaceOrder" id="12" blockLength="69" description="Changes an order.">
    <field name="instrument" id="1" type="uint32" description="The number of the instrument."/>
    <field name="side" id="2" type="Side" description="Buy or sell."/>
    <field name="orderType" id="3" type="OrderType" description="Market, limit, stop or stop limit."/>
    <field name="timeInForce" id="4" type="TimeInForce" description="How long it stays."/>
    <field name="selfTrade" id="5" type="SelfTrade" presence="optional" description="Self-trade prevention; null for the participant's default."/>
    <field name="postOnly" id="6" type="BooleanType" description="It is rejected if it would trade at once."/>
    <field name="price" id="7" type="int64" description="The limit; 0 for an order without one."/>
    <field name="quantity" id="8" type="uint64" description="The whole quantity, including what is filled."/>
    <field name="stopPrice" id="9" type="int64" description="0 unless it is a stop order."/>
    <field name="displayQuantity" id="10" type="uint64" description="The quantity that the book shows; 0 for all."/>
    <field name="minimumQuantity" id="11" type="uint64" description="The least that must trade on entry; 0 for none."/>
    <field name="expireTime" id="12" type="uint64" description="Nanoseconds since 1970; 0 unless it is good till date."/>
    <field name="orderId" id="13" type="uint64" description="The exchange's number of the order, or 0."/>
    <field name="onBehalfOf" id="14" type="uint32" description="The API key or session whose request it is; 0 for the own session."/>
    <data name="requestId" id="15" type="VarString" description="A new client order id, which the order has from then on."/>
    <data name="originalId" id="16" type="VarString" description="A client order id of the order. It may be empty if orderId is given."/>
  </sbe:message>
  <sbe:message name="MassCancel" id="13" blockLength="24" description="Cancels open orders of the session, or of its participant.">
    <field name="scope" id="1" type="MassScope" description="Session, Instrument or Account: the session's orders. Participant: those of all its sessions and keys."/>
    <field name="subject" id="2" type="uint32" description="The number of the instrument or the account; otherwise 0."/>
    <field name="delayed" id="3" type="BooleanType" description="Cancel later, unless another such request comes first (a dead man's switch). Only for the session."/>
    <field name="delayMs" id="4" type="uint32" description="The delay in milliseconds, up to a day; 0 calls the cancel off."/>
    <field name="ownSwitch" id="5" type="BooleanType" description="With delayed: the switch is one of this session's own, beside that of the orders' owner."/>
    <field name="orderId" id="6" type="uint64" description="With the scope Participant: only the order with this number. Otherwise 0."/>
    <field name="trading" id="7" type="Trading" presence="optional" description="With the scope Participant: its own kill switch. Stopped also refuses new orders; Allowed ends that, and cancels nothing."/>
    <field name="onBehalfOf" id="8" type="uint32" description="The API key or session whose request it is; 0 for the own session."/>
    <data name="requestId" id="9" type="VarString" description="Comes back in the answer."/>
  </sbe:message>
  <sbe:message name="OrderStatusRequest" id="14" blockLength="4" description="Asks how an order stands.">
    <field name="onBehalfOf" id="1" type="uint32" description="The API key or session whose request it is; 0 for the own session."/>
    <data name="requestId" id="2" type="VarString" description="Comes back in the answer."/>
    <data name="originalId" id="3" type="VarString" description="A client order id of the order, or of a request for it."/>
  </sbe:message>
  <sbe:message name="OpenOrdersRequest" id="15" blockLength="9" description="Asks for the open orders of the session, or of its participant. If there is none, it is rejected with UnknownOrder.">
    <field name="scope" id="1" type="MassScope" description="Session, Instrument or Account: the session's orders. Participant: those of all its sessions and keys."/>
    <field name="subject" id="2" type="uint32" description="The number of the instrument or the account; otherwise 0."/>
    <field name="onBehalfOf" id="3" type="uint32" description="The API key or session whose request it is; 0 for the own session."/>
    <data name="requestId" id="4" type="VarString" description="Comes back in the answers."/>
  </sbe:message>
  <sbe:message name="MassQuote" id="16" blockLength="16" description="Enters, changes or cancels quotes. A session has at most one bid and one offer in an instrument. Their fills, and cancels that the session has not asked for, are ExecutionReports with the id of the entry.">
    <field name="action" id="1" type="QuoteAction" description="What it does."/>
    <field name="account" id="2" type="uint32" description="The number of the account; 0 for the participant's first one."/>
    <field name="selfTrade" id="3" type="SelfTrade" presence="optional" description="Self-trade prevention; null for the participant's default."/>
    <field name="postOnly" id="4" type="BooleanType" description="A quote that would trade at once is rejected."/>
    <field name="protectionFills" id="5" type="uint32" description="All quotes of the participant are pulled at so many fills in a window; 0 for never."/>
    <field name="protectionWindowMs" id="6" type="uint32" description="The window in milliseconds. With 0, and 0 fills, the protection stays as it is."/>
    <field name="resetProtection" id="7" type="BooleanType" description="The participant may quote again after its quotes were pulled."/>
    <group name="quotes" id="8" blockLength="36" dimensionType="groupSizeEncoding" description="Up to 80. They are executed in their order.">
      <field name="instrument" id="9" type="uint32" description="The number of the instrument."/>
      <field name="bidPrice" id="10" type="int64" description="The limit of the bid."/>
      <field name="bidQuantity" id="11" type="uint64" description="Its open quantity; 0 for no bid."/>
      <field name="offerPrice" id="12" type="int64" description="The limit of the offer."/>
      <field name="offerQuantity" id="13" type="uint64" description="Its open quantity; 0 for no offer."/>
      <data name="entryId" id="14" type="VarString" description="The client order id in the reports of both sides. It need not be new."/>
    </group>
    <data name="requestId" id="15" type="VarString" description="Comes back in the answer."/>
  </sbe:message>
  <sbe:message name="LedgerBatch" id="20" blockLength="8" description="Operations on the ledger, executed in their order in one step. Each has its own id and result.">
    <field name="token" id="1" type="uint64" description="Comes back in the results. It is above 0, and should differ from all earlier ones of the session."/>
    <group name="operations" id="2" blockLength="55" dimensionType="groupSizeEncoding" description="A field that its kind does not use is 0 or empty.">
      <field name="kind" id="3" type="OperationKind" description="What it does."/>
      <field name="linked" id="4" type="BooleanType" description="It succeeds or fails together with the next operation."/>
      <field name="upToAvailable" id="5" type="BooleanType" description="Transfer, Hold: take what is available if that is less than the amount."/>
      <field name="currency" id="6" type="uint16" description="The number of the currency. Post and Void have that of their hold."/>
      <field name="code" id="7" type="uint16" description="A number of the client's own."/>
      <field name="timeoutSeconds" id="8" type="uint32" description="Hold: seconds after which it expires; 0 for never."/>
      <field name="valueDate" id="9" type="uint64" description="The time for which it counts in the client's books, in nanoseconds since 1970; 0 for none."/>
      <field name="amount" id="10" type="Int128" description="In the currency's smallest unit."/>
      <field name="reference" id="11" type="Bytes16" description="Bytes of the client's own."/>
      <field name="onBehalfOf" id="12" type="uint32" description="The API key whose operation it is; 0 for the own session."/>
      <group name="legs" id="13" blockLength="16" dimensionType="groupSizeEncoding" description="Legs: 2 to 32, whose amounts add up to zero.">
        <field name="legAmount" id="14" type="Int128" description="What the account receives; below zero: what it pays."/>
        <data name="legAccount" id="15" type="VarString" description="Its name."/>
      </group>
      <data name="operationId" id="16" type="VarString" description="The participant uses an id once, for good. The same operation again gets the first outcome."/>
      <data name="fromAccount" id="17" type="VarString" description="The account that pays, or the one to open."/>
      <data name="toAccount" id="18" type="VarString" description="The account that receives."/>
      <data name="target" id="19" type="VarString" description="Post, Void: the id of the hold. Send: the name of the cluster."/>
      <data name="metadata" id="20" type="VarData" description="Up to 1,024 bytes. Web nodes show a JSON object of strings."/>
    </group>
  </sbe:message>
  <sbe:message name="EncodedLedgerBatch" id="21" blockLength="8" description="The same as a LedgerBatch, with operations as the log has them (WIRE.md). These include status, bounds, reversals, and what coordinators need.">
    <field name="token" id="1" type="uint64" description="As in a LedgerBatch."/>
    <data name="operations" id="2" type="VarData" description="One after the other."/>
  </sbe:message>
  <sbe:message name="ExecutionReport" id="30" blockLength="182" description="What has happened to an order, and how it stands afterwards. Of an order that has ended, a status or a changed trade has only instrument and side among the terms.">
    <field name="report" id="1" type="uint64" description="The number of the report in the session."/>
    <field name="event" id="2" type="uint64" description="The number of the event in the log, which is ExecID (17) in FIX."/>
    <field name="transactTime" id="3" type="uint64" description="Nanoseconds since 1970."/>
    <field name="kind" id="4" type="ExecutionKind" description="What has happened."/>
    <field name="status" id="5" type="OrderStatus" description="The state of the order."/>
    <field name="last" id="6" type="BooleanType" description="The request that has caused it has no further report. Not every request's last report says so."/>
    <field name="copyOf" id="7" type="uint32" description="In a drop copy: the number of the order's session. Otherwise 0."/>
    <field name="orderId" id="8" type="uint64" description="The exchange's number of the order."/>
    <field name="account" id="9" type="uint32" description="The number of its account."/>
    <field name="instrument" id="10" type="uint32" description="The number of the instrument."/>
    <field name="side" id="11" type="Side" description="Buy or sell."/>
    <field name="orderType" id="12" type="OrderType" description="Market, limit, stop or stop limit."/>
    <field name="timeInForce" id="13" type="TimeInForce" description="How long it stays."/>
    <field name="selfTrade" id="14" type="SelfTrade" presence="optional" description="Self-trade prevention; null for the participant's default."/>
    <field name="postOnly" id="15" type="BooleanType" description="It is rejected if it would trade at once."/>
    <field name="price" id="16" type="int64" description="The limit; 0 for an order without one."/>
    <field name="quantity" id="17" type="uint64" description="The whole quantity, including what is filled."/>
    <field name="stopPrice" id="18" type="int64" description="0 unless it is a stop order."/>
    <field name="displayQuantity" id="19" type="uint64" description="The quantity that the book shows; 0 for all."/>
    <field name="minimumQuantity" id="20" type="uint64" description="The least that must trade on entry; 0 for none."/>
    <field name="expireTime" id="21" type="uint64" description="Nanoseconds since 1970; 0 unless it is good till date."/>
    <field name="filledQuantity" id="22" type="uint64" description="The quantity that has traded."/>
    <field name="openQuantity" id="23" type="uint64" description="The quantity that can still trade."/>
    <field name="notional" id="24" type="Uint128" description="Price times quantity, summed over its fills."/>
    <field name="tradeId" id="25" type="uint64" description="The number of the trade; 0 without one."/>
    <field name="tradePrice" id="26" type="int64" description="The price of the trade."/>
    <field name="tradeQuantity" id="27" type="uint64" description="The quantity of the trade."/>
    <field name="fee" id="28" type="Int128" description="The fee of the trade."/>
    <field name="liquidity" id="29" type="Liquidity" presence="optional" description="The order's part in a fill."/>
    <field name="cancelReason" id="30" type="CancelReason" presence="optional" description="Why it was cancelled."/>
    <field name="remaining" id="31" type="uint32" description="In a list of open orders: how many follow this one."/>
    <field name="onBehalfOf" id="32" type="uint32" description="The API key or session for which this one has sent the request. Otherwise 0, also if it may not act for that one."/>
    <data name="clientOrderId" id="33" type="VarString" description="The client order id that the order has now."/>
    <data name="requestId" id="34" type="VarString" description="The request that this report answers; empty if it answers none."/>
  </sbe:message>
  <sbe:message name="RequestRejected" id="31" blockLength="43" description="The engine has rejected a request about orders.">
    <field name="report" id="1" type="uint64" description="The number of the report in the session."/>
    <field name="event" id="2" type="uint64" description="The number of the event in the log."/>
    <field name="transactTime" id="3" type="uint64" description="Nanoseconds since 1970."/>
    <field name="request" id="4" type="RequestKind" description="The kind of the request."/>
    <field name="reason" id="5" type="RejectReason" description="The reason."/>
    <field name="copyOf" id="6" type="uint32" description="In a drop copy: the number of the request's session. Otherwise 0."/>
    <field name="orderId" id="7" type="uint64" description="The order that the request names, or that has its id already; 0 for none."/>
    <field name="status" id="8" type="OrderStatus" presence="optional" description="The state of that order, if it is known."/>
    <field name="onBehalfOf" id="9" type="uint32" description="The API key or session for which this one has sent the request. Otherwise 0, also if it may not act for that one."/>
    <data name="requestId" id="10" type="VarString" description="The id of the request."/>
    <data name="text" id="11" type="VarString" description="More about the reason; often empty."/>
  </sbe:message>
  <sbe:message name="MassCancelReport" id="32" blockLength="32" description="The answer to a MassCancel. The reports of the cancelled orders come before it.">
    <field name="report" id="1" type="uint64" description="The number of the report in the session."/>
    <field name="event" id="2" type="uint64" description="The number of the event in the log."/>
    <field name="transactTime" id="3" type="uint64" description="Nanoseconds since 1970."/>
    <field name="cancelled" id="4" type="uint32" description="How many orders were cancelled."/>
    <field name="onBehalfOf" id="5" type="uint32" description="The API key or session for which this one has sent the request. Otherwise 0, also if it may not act for that one."/>
    <data name="requestId" id="6" type="VarString" description="The id of the request."/>
  </sbe:message>
  <sbe:message name="QuoteReport" id="33" blockLength="30" description="The answer to a MassQuote, or the notice that the protection has pulled the quotes. Reports of fills and of pulled quotes come before it.">
    <field name="report" id="1" type="uint64" description="The number of the report in the session."/>
    <field name="event" id="2" type="uint64" description="The number of the event in the log."/>
    <field name="transactTime" id="3" type="uint64" description="Nanoseconds since 1970."/>
    <field name="status" id="4" type="QuoteStatus" description="The outcome."/>
    <field name="reason" id="5" type="RejectReason" presence="optional" description="Why the whole request was rejected."/>
    <field name="cancelled" id="6" type="uint32" description="How many quotes were cancelled, also for new ones."/>
    <group name="rejected" id="7" blockLength="6" dimensionType="groupSizeEncoding" description="The entries of which a side was rejected.">
      <field name="instrument" id="8" type="uint32" description="The number of the instrument."/>
      <field name="bidReason" id="9" type="RejectReason" presence="optional" description="Why the bid was rejected. UnsupportedOrder: it is not below the offer."/>
      <field name="offerReason" id="10" type="RejectReason" presence="optional" description="Why the offer was rejected."/>
      <data name="entryId" id="11" type="VarString" description="The id of the entry."/>
    </group>
    <data name="requestId" id="12" type="VarString" description="The id of the request; empty in a notice."/>
  </sbe:message>
  <sbe:message name="LedgerResults" id="40" blockLength="24" description="Results of a batch, in the order of its operations. They may be spread over several messages.">
    <field name="report" id="1" type="uint64" description="The number of the last report in this message."/>
    <field name="token" id="2" type="uint64" description="The token of the batch."/>
    <field name="transactTime" id="3" type="uint64" description="Nanoseconds since 1970."/>
    <group name="results" id="4" blockLength="122" dimensionType="groupSizeEncoding" description="One for each operation, or for each leg of an executed one.">
      <field name="number" id="5" type="uint8" description="The place of the operation in its batch, from 1."/>
      <field name="outcome" id="6" type="Outcome" description="The ledger's decision."/>
      <field name="reason" id="7" type="RejectReason" presence="optional" description="Why it was rejected."/>
      <field name="detail" id="8" type="RefusalDetail" presence="optional" description="What the reason does not say."/>
      <field name="leg" id="9" type="uint8" description="The leg of this result, or the one at fault, from 1. In a transfer the payer is 1 and the receiver 2. Otherwise 0."/>
      <field name="remaining" id="10" type="uint8" description="How many results of this operation follow."/>
      <field name="hasBalance" id="11" type="BooleanType" description="available and withheld are given."/>
      <field name="hasToBalance" id="12" type="BooleanType" description="toAvailable is given: the receiver is the client's own account, and was paid."/>
      <field name="currency" id="13" type="uint16" description="The currency of the amounts; 0 unless money was moved or withheld now."/>
      <field name="account" id="14" type="uint32" description="The number of the account that pays, of that of the leg, or of the one that was opened or changed."/>
      <field name="toAccount" id="15" type="uint32" description="The number of the account that receives."/>
      <field name="event" id="16" type="uint64" description="The number of the event in the log."/>
      <field name="position" id="17" type="uint64" description="The position from which reads show the effect; seq over HTTP."/>
      <field name="firstRequest" id="18" type="uint64" description="The number of the earlier command with this id; 0 if there is none."/>
      <field name="requestHash" id="19" type="uint64" description="The hash by which the engine recognises the operation."/>
      <field name="history" id="20" type="uint64" description="For coordinators: the history of this cluster. Otherwise 0."/>
      <field name="amount" id="21" type="Int128" description="What was moved or withheld, now or by the earlier command. For a leg: what its account has received."/>
      <field name="available" id="22" type="Int128" description="What is available to account afterwards."/>
      <field name="withheld" id="23" type="Int128" description="What is withheld from account afterwards."/>
      <field name="toAvailable" id="24" type="Int128" description="What is available to toAccount afterwards."/>
    </group>
  </sbe:message>
  <sbe:message name="HoldEnded" id="41" blockLength="60" description="A hold has ended without an operation of this session: it has expired, or another cluster has taken or refused the money.">
    <field name="report" id="1" type="uint64" description="The number of the report in the session."/>
    <field name="event" id="2" type="uint64" description="The number of the event in the log."/>
    <field name="transactTime" id="3" type="uint64" description="Nanoseconds since 1970."/>
    <field name="action" id="4" type="HoldAction" description="How it has ended."/>
    <field name="reason" id="5" type="RejectReason" presence="optional" description="Why the other cluster has refused the money."/>
    <field name="currency" id="6" type="uint16" description="The currency of the amounts."/>
    <field name="posted" id="7" type="Int128" description="What was moved."/>
    <field name="released" id="8" type="Int128" description="What is available again."/>
    <data name="operationId" id="9" type="VarString" description="The id of the Hold or Send."/>
  </sbe:message>
</sbe:messageSchema>

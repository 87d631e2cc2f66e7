//! Names of tags and message types.

macro_rules! tags {
    ($($name:ident = $tag:literal, $word:literal;)*) => {
        $(
            #[doc = concat!($word, "(", stringify!($tag), ").")]
            pub const $name: u32 = $tag;
        )*

        /// The FIX name of a field, or `None` if this module does not define the tag.
        pub fn name(tag: u32) -> Option<&'static str> {
            match tag {
                $($tag => Some($word),)*
                _ => Some(exchange_messages::attributes::Attribute::of_tag(tag)?.fix?.1),
            }
        }
    };
}

tags! {
    ACCOUNT = 1, "Account";
    AVG_PX = 6, "AvgPx";
    BEGIN_SEQ_NO = 7, "BeginSeqNo";
    BEGIN_STRING = 8, "BeginString";
    BODY_LENGTH = 9, "BodyLength";
    CHECK_SUM = 10, "CheckSum";
    CL_ORD_ID = 11, "ClOrdID";
    COMMISSION = 12, "Commission";
    COMM_TYPE = 13, "CommType";
    CUM_QTY = 14, "CumQty";
    CURRENCY = 15, "Currency";
    END_SEQ_NO = 16, "EndSeqNo";
    EXEC_ID = 17, "ExecID";
    EXEC_INST = 18, "ExecInst";
    EXEC_REF_ID = 19, "ExecRefID";
    EXEC_TRANS_TYPE = 20, "ExecTransType";
    HANDL_INST = 21, "HandlInst";
    SECURITY_ID_SOURCE = 22, "SecurityIDSource";
    LAST_PX = 31, "LastPx";
    LAST_QTY = 32, "LastQty";
    NO_LINES_OF_TEXT = 33, "NoLinesOfText";
    MSG_SEQ_NUM = 34, "MsgSeqNum";
    MSG_TYPE = 35, "MsgType";
    NEW_SEQ_NO = 36, "NewSeqNo";
    ORDER_ID = 37, "OrderID";
    ORDER_QTY = 38, "OrderQty";
    ORD_STATUS = 39, "OrdStatus";
    ORD_TYPE = 40, "OrdType";
    ORIG_CL_ORD_ID = 41, "OrigClOrdID";
    POSS_DUP_FLAG = 43, "PossDupFlag";
    PRICE = 44, "Price";
    REF_SEQ_NUM = 45, "RefSeqNum";
    RULE_80A = 47, "Rule80A";
    SECURITY_ID = 48, "SecurityID";
    SENDER_COMP_ID = 49, "SenderCompID";
    SENDER_SUB_ID = 50, "SenderSubID";
    SENDING_TIME = 52, "SendingTime";
    SIDE = 54, "Side";
    SYMBOL = 55, "Symbol";
    TARGET_COMP_ID = 56, "TargetCompID";
    TARGET_SUB_ID = 57, "TargetSubID";
    TEXT = 58, "Text";
    TIME_IN_FORCE = 59, "TimeInForce";
    TRANSACT_TIME = 60, "TransactTime";
    VALID_UNTIL_TIME = 62, "ValidUntilTime";
    SETTL_DATE = 64, "SettlDate";
    EXEC_BROKER = 76, "ExecBroker";
    SIGNATURE = 89, "Signature";
    SECURE_DATA_LEN = 90, "SecureDataLen";
    SECURE_DATA = 91, "SecureData";
    SIGNATURE_LENGTH = 93, "SignatureLength";
    RAW_DATA_LENGTH = 95, "RawDataLength";
    RAW_DATA = 96, "RawData";
    POSS_RESEND = 97, "PossResend";
    ENCRYPT_METHOD = 98, "EncryptMethod";
    STOP_PX = 99, "StopPx";
    EX_DESTINATION = 100, "ExDestination";
    CXL_REJ_REASON = 102, "CxlRejReason";
    ORD_REJ_REASON = 103, "OrdRejReason";
    SECURITY_DESC = 107, "SecurityDesc";
    HEART_BT_INT = 108, "HeartBtInt";
    CLIENT_ID = 109, "ClientID";
    MIN_QTY = 110, "MinQty";
    MAX_FLOOR = 111, "MaxFloor";
    TEST_REQ_ID = 112, "TestReqID";
    ON_BEHALF_OF_COMP_ID = 115, "OnBehalfOfCompID";
    ON_BEHALF_OF_SUB_ID = 116, "OnBehalfOfSubID";
    QUOTE_ID = 117, "QuoteID";
    ORIG_SENDING_TIME = 122, "OrigSendingTime";
    GAP_FILL_FLAG = 123, "GapFillFlag";
    EXPIRE_TIME = 126, "ExpireTime";
    DELIVER_TO_COMP_ID = 128, "DeliverToCompID";
    DELIVER_TO_SUB_ID = 129, "DeliverToSubID";
    BID_PX = 132, "BidPx";
    OFFER_PX = 133, "OfferPx";
    BID_SIZE = 134, "BidSize";
    OFFER_SIZE = 135, "OfferSize";
    RESET_SEQ_NUM_FLAG = 141, "ResetSeqNumFlag";
    SENDER_LOCATION_ID = 142, "SenderLocationID";
    TARGET_LOCATION_ID = 143, "TargetLocationID";
    ON_BEHALF_OF_LOCATION_ID = 144, "OnBehalfOfLocationID";
    DELIVER_TO_LOCATION_ID = 145, "DeliverToLocationID";
    NO_RELATED_SYM = 146, "NoRelatedSym";
    HEADLINE = 148, "Headline";
    EXEC_TYPE = 150, "ExecType";
    LEAVES_QTY = 151, "LeavesQty";
    CASH_ORDER_QTY = 152, "CashOrderQty";
    SECURITY_TYPE = 167, "SecurityType";
    MD_REQ_ID = 262, "MDReqID";
    SUBSCRIPTION_REQUEST_TYPE = 263, "SubscriptionRequestType";
    MARKET_DEPTH = 264, "MarketDepth";
    MD_UPDATE_TYPE = 265, "MDUpdateType";
    AGGREGATED_BOOK = 266, "AggregatedBook";
    NO_MD_ENTRY_TYPES = 267, "NoMDEntryTypes";
    NO_MD_ENTRIES = 268, "NoMDEntries";
    MD_ENTRY_TYPE = 269, "MDEntryType";
    MD_ENTRY_PX = 270, "MDEntryPx";
    MD_ENTRY_SIZE = 271, "MDEntrySize";
    MD_ENTRY_DATE = 272, "MDEntryDate";
    MD_ENTRY_TIME = 273, "MDEntryTime";
    MD_ENTRY_ID = 278, "MDEntryID";
    MD_UPDATE_ACTION = 279, "MDUpdateAction";
    MD_REQ_REJ_REASON = 281, "MDReqRejReason";
    DELETE_REASON = 285, "DeleteReason";
    MD_ENTRY_POSITION_NO = 290, "MDEntryPositionNo";
    DEF_BID_SIZE = 293, "DefBidSize";
    DEF_OFFER_SIZE = 294, "DefOfferSize";
    NO_QUOTE_ENTRIES = 295, "NoQuoteEntries";
    NO_QUOTE_SETS = 296, "NoQuoteSets";
    QUOTE_STATUS = 297, "QuoteStatus";
    QUOTE_CANCEL_TYPE = 298, "QuoteCancelType";
    QUOTE_ENTRY_ID = 299, "QuoteEntryID";
    QUOTE_REJECT_REASON = 300, "QuoteRejectReason";
    QUOTE_RESPONSE_LEVEL = 301, "QuoteResponseLevel";
    QUOTE_SET_ID = 302, "QuoteSetID";
    TOT_NO_QUOTE_ENTRIES = 304, "TotNoQuoteEntries";
    UNDERLYING_SYMBOL = 311, "UnderlyingSymbol";
    SECURITY_REQ_ID = 320, "SecurityReqID";
    SECURITY_REQUEST_TYPE = 321, "SecurityRequestType";
    SECURITY_RESPONSE_ID = 322, "SecurityResponseID";
    SECURITY_RESPONSE_TYPE = 323, "SecurityResponseType";
    SECURITY_STATUS_REQ_ID = 324, "SecurityStatusReqID";
    UNSOLICITED_INDICATOR = 325, "UnsolicitedIndicator";
    SECURITY_TRADING_STATUS = 326, "SecurityTradingStatus";
    BUY_VOLUME = 330, "BuyVolume";
    SELL_VOLUME = 331, "SellVolume";
    HIGH_PX = 332, "HighPx";
    LOW_PX = 333, "LowPx";
    TRAD_SES_REQ_ID = 335, "TradSesReqID";
    TRADING_SESSION_ID = 336, "TradingSessionID";
    TRAD_SES_STATUS = 340, "TradSesStatus";
    NUMBER_OF_ORDERS = 346, "NumberOfOrders";
    MESSAGE_ENCODING = 347, "MessageEncoding";
    ENCODED_SECURITY_DESC_LEN = 350, "EncodedSecurityDescLen";
    ENCODED_SECURITY_DESC = 351, "EncodedSecurityDesc";
    ENCODED_TEXT_LEN = 354, "EncodedTextLen";
    ENCODED_TEXT = 355, "EncodedText";
    QUOTE_SET_VALID_UNTIL_TIME = 367, "QuoteSetValidUntilTime";
    QUOTE_ENTRY_REJECT_REASON = 368, "QuoteEntryRejectReason";
    LAST_MSG_SEQ_NUM_PROCESSED = 369, "LastMsgSeqNumProcessed";
    REF_TAG_ID = 371, "RefTagID";
    REF_MSG_TYPE = 372, "RefMsgType";
    SESSION_REJECT_REASON = 373, "SessionRejectReason";
    SOLICITED_FLAG = 377, "SolicitedFlag";
    EXEC_RESTATEMENT_REASON = 378, "ExecRestatementReason";
    BUSINESS_REJECT_REF_ID = 379, "BusinessRejectRefID";
    BUSINESS_REJECT_REASON = 380, "BusinessRejectReason";
    MAX_MESSAGE_SIZE = 383, "MaxMessageSize";
    NO_TRADING_SESSIONS = 386, "NoTradingSessions";
    TOT_NO_RELATED_SYM = 393, "TotNoRelatedSym";
    EXPIRE_DATE = 432, "ExpireDate";
    CXL_REJ_RESPONSE_TO = 434, "CxlRejResponseTo";
    CLEARING_FIRM = 439, "ClearingFirm";
    CLEARING_ACCOUNT = 440, "ClearingAccount";
    PARTY_ID_SOURCE = 447, "PartyIDSource";
    PARTY_ID = 448, "PartyID";
    PARTY_ROLE = 452, "PartyRole";
    NO_PARTY_IDS = 453, "NoPartyIDs";
    TEST_MESSAGE_INDICATOR = 464, "TestMessageIndicator";
    PARTY_SUB_ID = 523, "PartySubID";
    SECONDARY_CL_ORD_ID = 526, "SecondaryClOrdID";
    SECONDARY_EXEC_ID = 527, "SecondaryExecID";
    ORDER_CAPACITY = 528, "OrderCapacity";
    ORDER_RESTRICTIONS = 529, "OrderRestrictions";
    MASS_CANCEL_REQUEST_TYPE = 530, "MassCancelRequestType";
    MASS_CANCEL_RESPONSE = 531, "MassCancelResponse";
    MASS_CANCEL_REJECT_REASON = 532, "MassCancelRejectReason";
    TOTAL_AFFECTED_ORDERS = 533, "TotalAffectedOrders";
    QUOTE_TYPE = 537, "QuoteType";
    USERNAME = 553, "Username";
    PASSWORD = 554, "Password";
    SECURITY_LIST_REQUEST_TYPE = 559, "SecurityListRequestType";
    SECURITY_REQUEST_RESULT = 560, "SecurityRequestResult";
    ROUND_LOT = 561, "RoundLot";
    MATCH_TYPE = 574, "MatchType";
    ACCOUNT_TYPE = 581, "AccountType";
    CUST_ORDER_CAPACITY = 582, "CustOrderCapacity";
    CL_ORD_LINK_ID = 583, "ClOrdLinkID";
    MASS_STATUS_REQ_ID = 584, "MassStatusReqID";
    MASS_STATUS_REQ_TYPE = 585, "MassStatusReqType";
    NO_POSITIONS = 702, "NoPositions";
    POS_TYPE = 703, "PosType";
    LONG_QTY = 704, "LongQty";
    SHORT_QTY = 705, "ShortQty";
    POS_AMT_TYPE = 707, "PosAmtType";
    POS_AMT = 708, "PosAmt";
    POS_REQ_ID = 710, "PosReqID";
    CLEARING_BUSINESS_DATE = 715, "ClearingBusinessDate";
    POS_MAINT_RPT_ID = 721, "PosMaintRptID";
    POS_REQ_TYPE = 724, "PosReqType";
    RESPONSE_TRANSPORT_TYPE = 725, "ResponseTransportType";
    TOTAL_NUM_POS_REPORTS = 727, "TotalNumPosReports";
    POS_REQ_RESULT = 728, "PosReqResult";
    POS_REQ_STATUS = 729, "PosReqStatus";
    SETTL_PRICE = 730, "SettlPrice";
    SETTL_PRICE_TYPE = 731, "SettlPriceType";
    PRIOR_SETTL_PRICE = 734, "PriorSettlPrice";
    NO_POS_AMT = 753, "NoPosAmt";
    NEXT_EXPECTED_MSG_SEQ_NUM = 789, "NextExpectedMsgSeqNum";
    ORD_STATUS_REQ_ID = 790, "OrdStatusReqID";
    COPY_MSG_INDICATOR = 797, "CopyMsgIndicator";
    NO_PARTY_SUB_IDS = 802, "NoPartySubIDs";
    PARTY_SUB_ID_TYPE = 803, "PartySubIDType";
    LAST_LIQUIDITY_IND = 851, "LastLiquidityInd";
    LAST_FRAGMENT = 893, "LastFragment";
    TOT_NUM_REPORTS = 911, "TotNumReports";
    LAST_RPT_REQUESTED = 912, "LastRptRequested";
    LOW_LIMIT_PRICE = 1148, "LowLimitPrice";
    HIGH_LIMIT_PRICE = 1149, "HighLimitPrice";
    NO_TICK_RULES = 1205, "NoTickRules";
    START_TICK_PRICE_RANGE = 1206, "StartTickPriceRange";
    TICK_INCREMENT = 1208, "TickIncrement";
    SELF_MATCH_PREVENTION_INSTRUCTION = 2964, "SelfMatchPreventionInstruction";
    LEDGER_REQ_ID = 5001, "LedgerReqID";
    LEDGER_ACCOUNT = 5002, "LedgerAccount";
    DEBIT_ACCOUNT = 5003, "DebitAccount";
    CREDIT_ACCOUNT = 5004, "CreditAccount";
    TRANSFER_AMOUNT = 5005, "TransferAmount";
    TRANSFER_MODE = 5006, "TransferMode";
    HOLD_TIMEOUT = 5007, "HoldTimeout";
    AMOUNT_RULE = 5008, "AmountRule";
    TRANSFER_CODE = 5009, "TransferCode";
    TRANSFER_REFERENCE = 5010, "TransferReference";
    HOLD_ID = 5011, "HoldID";
    HOLD_ACTION = 5012, "HoldAction";
    NO_LEDGER_LEGS = 5013, "NoLedgerLegs";
    LEG_AMOUNT = 5014, "LegAmount";
    LEDGER_RESULT = 5015, "LedgerResult";
    ACCOUNT_NUMBER = 5016, "AccountNumber";
    DEBIT_NUMBER = 5017, "DebitNumber";
    CREDIT_NUMBER = 5018, "CreditNumber";
    AVAILABLE_BALANCE = 5019, "AvailableBalance";
    WITHHELD_BALANCE = 5020, "WithheldBalance";
    RELEASED_AMOUNT = 5021, "ReleasedAmount";
    LEG_NUMBER = 5022, "LegNumber";
    LEG_COUNT = 5023, "LegCount";
    LEDGER_REJ_REASON = 5024, "LedgerRejReason";
    FIRST_REQUEST = 5025, "FirstRequest";
    TRANSFER_UNITS = 5026, "TransferUnits";
    TO_CLUSTER = 5027, "ToCluster";
    SENT_BY = 5028, "SentBy";
    CANCEL_AFTER = 5029, "CancelAfter";
    BATCH_ID = 5030, "BatchID";
    OPERATION_NUMBER = 5031, "OperationNumber";
    LOG_POSITION = 5032, "LogPosition";
    REQUEST_HASH = 5033, "RequestHash";
    LEDGER_REJ_DETAIL = 5034, "LedgerRejDetail";
    CREDIT_AVAILABLE = 5035, "CreditAvailable";
    HISTORY_ID = 5036, "HistoryID";
    PROTECTION_FILLS = 5037, "ProtectionFills";
    PROTECTION_WINDOW = 5038, "ProtectionWindow";
    PROTECTION_RESET = 5039, "ProtectionReset";
    QUOTE_POST_ONLY = 5040, "QuotePostOnly";
    WHOLE_PARTICIPANT = 5041, "WholeParticipant";
    KILL_SWITCH = 5042, "KillSwitch";
    PROTECTION_QTY = 5043, "ProtectionQty";
    PROTECTION_NET_QTY = 5044, "ProtectionNetQty";
    PROTECTION_GROUP = 5045, "ProtectionGroup";
    PULL_AT_HALT = 5046, "PullAtHalt";
    PULL_ON_DISCONNECT = 5047, "PullOnDisconnect";
    FULL_TERMS = 5048, "FullTerms";
    PRICE_COLLAR = 5049, "PriceCollar";
    STATIC_CORRIDOR = 5050, "StaticCorridor";
    DYNAMIC_CORRIDOR = 5051, "DynamicCorridor";
    AUCTION_CORRIDOR = 5052, "AuctionCorridor";
    MINIMUM_VALUE = 5053, "MinimumValue";
    STOP_LOSS_PX = 5054, "StopLossPx";
    STOP_LOSS_LIMIT_PX = 5055, "StopLossLimitPx";
    TRAIL_TICKS = 5056, "TrailTicks";
    TRAIL_BASIS_POINTS = 5057, "TrailBasisPoints";
    REDUCE_ONLY = 5058, "ReduceOnly";
    POSITION_CURSOR = 5059, "PositionCursor";
    CONTRACT_CAP = 5060, "ContractCap";
    CONTRACT_EXPIRY = 5061, "ContractExpiry";
    FINAL_PRICE = 5062, "FinalPrice";
    CANCEL_ON_DISCONNECT_TYPE = 35002, "CancelOnDisconnectType";
    COD_TIMEOUT_WINDOW = 35003, "CODTimeoutWindow";
}

/// MsgType(35).
pub mod msg_type {
    macro_rules! types {
        ($($name:ident = $value:literal, $word:literal;)*) => {
            $(
                #[doc = concat!($word, ", `35=", $value, "`.")]
                pub const $name: &str = $value;
            )*

            /// The FIX name of a message type, or `None` if this module does not define it.
            pub fn name(msg_type: &str) -> Option<&'static str> {
                match msg_type {
                    $($value => Some($word),)*
                    _ => None,
                }
            }
        };
    }

    types! {
        HEARTBEAT = "0", "Heartbeat";
        TEST_REQUEST = "1", "TestRequest";
        RESEND_REQUEST = "2", "ResendRequest";
        REJECT = "3", "Reject";
        SEQUENCE_RESET = "4", "SequenceReset";
        LOGOUT = "5", "Logout";
        EXECUTION_REPORT = "8", "ExecutionReport";
        ORDER_CANCEL_REJECT = "9", "OrderCancelReject";
        LOGON = "A", "Logon";
        NEWS = "B", "News";
        NEW_ORDER_SINGLE = "D", "NewOrderSingle";
        ORDER_CANCEL_REQUEST = "F", "OrderCancelRequest";
        ORDER_CANCEL_REPLACE_REQUEST = "G", "OrderCancelReplaceRequest";
        ORDER_STATUS_REQUEST = "H", "OrderStatusRequest";
        BUSINESS_MESSAGE_REJECT = "j", "BusinessMessageReject";
        SECURITY_DEFINITION_REQUEST = "c", "SecurityDefinitionRequest";
        SECURITY_DEFINITION = "d", "SecurityDefinition";
        TRADING_SESSION_STATUS_REQUEST = "g", "TradingSessionStatusRequest";
        TRADING_SESSION_STATUS = "h", "TradingSessionStatus";
        SECURITY_LIST_REQUEST = "x", "SecurityListRequest";
        SECURITY_LIST = "y", "SecurityList";
        ORDER_MASS_CANCEL_REQUEST = "q", "OrderMassCancelRequest";
        ORDER_MASS_CANCEL_REPORT = "r", "OrderMassCancelReport";
        ORDER_MASS_STATUS_REQUEST = "AF", "OrderMassStatusRequest";
        REQUEST_FOR_POSITIONS = "AN", "RequestForPositions";
        REQUEST_FOR_POSITIONS_ACK = "AO", "RequestForPositionsAck";
        POSITION_REPORT = "AP", "PositionReport";
        MASS_QUOTE = "i", "MassQuote";
        QUOTE_CANCEL = "Z", "QuoteCancel";
        MASS_QUOTE_ACKNOWLEDGEMENT = "b", "MassQuoteAcknowledgement";
        MARKET_DATA_REQUEST = "V", "MarketDataRequest";
        MARKET_DATA_SNAPSHOT = "W", "MarketDataSnapshotFullRefresh";
        MARKET_DATA_INCREMENTAL_REFRESH = "X", "MarketDataIncrementalRefresh";
        MARKET_DATA_REQUEST_REJECT = "Y", "MarketDataRequestReject";
        SECURITY_STATUS_REQUEST = "e", "SecurityStatusRequest";
        SECURITY_STATUS = "f", "SecurityStatus";
        OPEN_ACCOUNT_REQUEST = "UA", "OpenAccountRequest";
        TRANSFER_REQUEST = "UT", "TransferRequest";
        RESOLVE_HOLD_REQUEST = "UR", "ResolveHoldRequest";
        TRANSFER_LEGS_REQUEST = "UL", "TransferLegsRequest";
        LEDGER_BATCH_REQUEST = "UB", "LedgerBatchRequest";
        LEDGER_REPORT = "UX", "LedgerReport";
    }

    /// Whether this is an administrative message, which the session handles itself. All others belong to the
    /// application.
    pub fn is_admin(msg_type: &[u8]) -> bool {
        matches!(msg_type, b"0" | b"1" | b"2" | b"3" | b"4" | b"5" | b"A")
    }
}

/// Whether the field belongs to the standard header in any supported version (FIX specification, volume 1).
pub const fn is_header(tag: u32) -> bool {
    matches!(
        tag,
        8 | 9 | 34 | 35 | 43 | 49 | 50 | 52 | 56 | 57 | 90 | 91 | 97 | 115 | 116 | 122 | 128 | 129 | 142..=145 | 212
            | 213 | 347 | 369 | 370 | 627..=630
    )
}

/// Whether the field belongs to the standard trailer.
pub const fn is_trailer(tag: u32) -> bool {
    matches!(tag, 10 | 89 | 93)
}

/// The data field that belongs to this length field. Its value may contain SOH.
#[inline]
pub fn data_field_of(length_tag: u32) -> Option<u32> {
    // Fast path: most order tags are below the lowest length tag.
    if length_tag < SECURE_DATA_LEN {
        return None;
    }
    Some(match length_tag {
        SECURE_DATA_LEN => SECURE_DATA,
        SIGNATURE_LENGTH => SIGNATURE,
        RAW_DATA_LENGTH => RAW_DATA,
        212 | 348 | 350 | 352 | 354 | 356 | 358 | 360 | 362 | 364 | 445 | 618 | 621 => length_tag + 1,
        _ => return None,
    })
}

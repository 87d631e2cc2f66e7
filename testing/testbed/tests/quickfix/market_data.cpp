// A member's market data client on QuickFIX.
//
// Usage: market_data PORT SENDER PASSWORD VERSION SYMBOL DICTIONARY
//
// It subscribes to the book, the trades and the status of a symbol. Each application message that QuickFIX accepts
// is printed as a line, and so is each Reject that it sends. It ends with its standard input.

#include <quickfix/Application.h>
#include <quickfix/Session.h>
#include <quickfix/SocketInitiator.h>

#include <iostream>

void show(const char* word, const FIX::Message& message) {
    std::string text = message.toString();
    std::replace(text.begin(), text.end(), '\x01', '|');
    std::cout << word << " " << text << std::endl;
}

FIX::Message request(const char* type, const std::map<int, std::string>& fields) {
    FIX::Message message;
    message.getHeader().setField(35, type);
    for (const auto& field : fields) message.setField(field.first, field.second);
    return message;
}

void add_entry(FIX::Message& message, int count_tag, int tag, const std::string& value) {
    FIX::Group entry(count_tag, tag);
    entry.setField(tag, value);
    message.addGroup(entry);
}

void subscribe(const FIX::SessionID& session, const char* id, const std::string& symbol) {
    FIX::Message message = request("V", {{262, id}, {263, "1"}, {264, "0"}, {265, "1"}});
    for (const char* entry_type : {"0", "1", "2"}) add_entry(message, 267, 269, entry_type);
    add_entry(message, 146, 55, symbol);
    FIX::Session::sendToTarget(message, session);
}

struct Member : FIX::NullApplication {
    std::string password, symbol;

    void onLogon(const FIX::SessionID& session) override {
        subscribe(session, "wrong", "NONE");
        subscribe(session, "book", symbol);
        FIX::Message status = request("e", {{324, "status"}, {55, symbol}, {263, "1"}});
        FIX::Session::sendToTarget(status, session);
    }

    void toAdmin(FIX::Message& message, const FIX::SessionID& session) override {
        const std::string type = message.getHeader().getField(35);
        if (type == "A" && session.getBeginString() == "FIX.4.2") {
            message.setField(95, std::to_string(password.size()));
            message.setField(96, password);
        } else if (type == "A") {
            message.setField(554, password);
        } else if (type == "3") {
            show("rejected", message);
        }
    }

    void fromApp(const FIX::Message& message, const FIX::SessionID&) noexcept override { show("received", message); }
};

int main(int count, char** values) {
    const std::vector<std::string> arguments(values + 1, values + count);
    std::stringstream settings;
    settings << "[DEFAULT]\nReconnectInterval=1\n[SESSION]\nConnectionType=initiator\nTargetCompID=LOCKSTEP\n"
             << "HeartBtInt=30\nLogonTimeout=60\nStartTime=00:00:00\nEndTime=00:00:00\nResetOnLogon=Y\n"
             << "SocketConnectHost=127.0.0.1\nSocketConnectPort=" << arguments.at(0) << "\nSenderCompID=" << arguments.at(1)
             << "\nBeginString=FIX." << arguments.at(3) << "\nDataDictionary=" << arguments.at(5) << "\n";
    Member member;
    member.password = arguments.at(2);
    member.symbol = arguments.at(4);
    FIX::MemoryStoreFactory store;
    FIX::SocketInitiator initiator(member, store, FIX::SessionSettings(settings));
    initiator.start();
    while (std::cin.get() != EOF) {}
    // Destructors would wait for QuickFIX's thread.
    std::_Exit(0);
}

// A broker's engine on QuickFIX: it sends orders, reconnects by itself, and knows what was answered.
//
// Usage: broker SENDER SYMBOL STORE DICTIONARY PORT...
//
// It takes commands on standard input, and answers each with a line of JSON:
//   flow RATE    sends this many orders a second from here on; every tenth has a symbol that is not traded
//   answers N    waits until N more orders have been answered
//   settle       stops the flow, and waits until every order has an outcome
//   day          begins the session's next day, with both numbers at 1 and with an order before the Logon
//   iceberg N    buys N shares, one with each fill, and waits until the order is accepted
//   stall        stops reading at the next report
//   attempts N   reads again, and waits until it has sent N more Logons
//   fills N      reads again, and waits until it has N fills in all
//   send FIELDS  sends a message whose fields, from 35 on, are separated by |
//   reports N    waits for N more reports of such messages' orders, and answers with only these
// Each other answer has: unknown (the orders without an outcome), silence (the longest time without an answer during a
// flow, in seconds, since the last `settle`), logons (the MsgSeqNum of each Logon of the exchange), refusals (the
// number of Logouts that answered a Logon) and fills (their ExecIDs).

#include <quickfix/Application.h>
#include <quickfix/FileStore.h>
#include <quickfix/Session.h>
#include <quickfix/SocketInitiator.h>

#include <chrono>
#include <condition_variable>
#include <iostream>
#include <mutex>
#include <thread>

using Clock = std::chrono::steady_clock;
using Lock = std::unique_lock<std::mutex>;
using Seconds = std::chrono::duration<double>;

// A wait ends only after this long without a report, so that a slow machine passes.
const Seconds PATIENCE(120);

std::string utc(const char* format, int seconds_ago = 0) {
    std::time_t time = std::time(nullptr) - seconds_ago;
    std::tm parts;
    char text[32];
    return {text, std::strftime(text, sizeof text, format, gmtime_r(&time, &parts))};
}

template <class Numbers>
std::string json_list(const Numbers& numbers) {
    std::string text;
    for (long number : numbers) text += (text.empty() ? "" : ",") + std::to_string(number);
    return "[" + text + "]";
}

class Broker : public FIX::NullApplication {
public:
    explicit Broker(const std::vector<std::string>& arguments)
        : session("FIX.4.4", arguments.at(0), "LOCKSTEP"), symbol(arguments.at(1)), store(arguments.at(2)),
          dictionary(arguments.at(3)), ports(arguments.begin() + 4, arguments.end()) {
        create_engine(6 * 3600);
        engine->start();
        std::thread([this] { trade(); }).detach();
    }

    void run(const std::string& command, size_t count) {
        Lock lock(mutex);
        if (command == "flow" || command == "settle") {
            rate = count;
            is_measuring = false;
        }
        is_stalled = command == "stall";
        changed.notify_all();
        if (command == "answers") {
            wait(lock, [this, enough = answered + count] { return answered >= enough; });
        } else if (command == "settle") {
            wait(lock, [this] { return unknown.empty(); });
        } else if (command == "iceberg") {
            wait(lock, [this] { return is_logged_on; });
            send_order(lock, {{38, std::to_string(count)}, {55, symbol}, {59, "0"}, {111, "1"}});
            wait(lock, [this] { return unknown.empty(); });
        } else if (command == "attempts") {
            wait(lock, [this, enough = attempts + count] { return attempts >= enough; });
        } else if (command == "fills") {
            wait(lock, [this, count] { return fills.size() >= count; });
        } else if (command == "day") {
            begin_day(lock);
        }
        std::cout << "{\"unknown\":" << json_list(unknown) << ",\"silence\":" << silence.count()
                  << ",\"logons\":" << json_list(logons) << ",\"refusals\":" << refusals
                  << ",\"fills\":" << (command == "fills" ? json_list(fills) : "[]") << "}" << std::endl;
        if (command == "settle") silence = Seconds(0);
    }

    void send(const std::string& fields) {
        Lock lock(mutex);
        wait(lock, [this] { return is_logged_on; });
        keeps_reports = true;
        lock.unlock();
        FIX::Message message;
        message.setField(FIX::TransactTime(FIX::UtcTimeStamp(), 3));
        std::istringstream rest(fields);
        for (std::string tag, value; std::getline(rest, tag, '=') && std::getline(rest, value, '|');) {
            (tag == "35" ? static_cast<FIX::FieldMap&>(message.getHeader()) : message).setField(std::stoi(tag), value);
        }
        FIX::Session::sendToTarget(message, session);
        std::cout << "{}" << std::endl;
    }

    void print_reports(size_t count) {
        Lock lock(mutex);
        wait(lock, [this, count] { return reports.size() >= count; });
        std::string list;
        for (const auto& report : reports) list += (list.empty() ? "\"" : ",\"") + report + "\"";
        std::cout << "{\"reports\":[" << list << "]}" << std::endl;
        reports.clear();
    }

private:
    // The engine's daily schedule began this long ago, and ends a minute before it begins again.
    void create_engine(int seconds_ago) {
        std::stringstream settings;
        // By default QuickFIX discards the messages that it has queued during a resend of over two minutes, which
        // would make the result depend on the machine's speed.
        settings << "[DEFAULT]\nMaxLatency=1200\nConnectionType=initiator\nReconnectInterval=1\nHeartBtInt=10\n"
                 << "StartTime=" << utc("%T", seconds_ago) << "\nEndTime=" << utc("%T", seconds_ago + 60)
                 << "\nDataDictionary=" << dictionary << "\n[SESSION]\nBeginString=FIX.4.4\nTargetCompID=LOCKSTEP\n"
                 << "SenderCompID=" << session.getSenderCompID().getString() << "\n";
        for (size_t at = 0; at < ports.size(); at++) {
            std::string suffix = at ? std::to_string(at) : "";
            settings << "SocketConnectHost" << suffix << "=127.0.0.1\nSocketConnectPort" << suffix << "=" << ports[at] << "\n";
        }
        // QuickFIX knows a session only once, so the former engine must be gone first.
        engine.reset();
        engine = std::make_unique<FIX::SocketInitiator>(*this, store, FIX::SessionSettings(settings));
    }

    void begin_day(Lock& lock) {
        lock.unlock();
        engine->stop();
        create_engine(1);
        lock.lock();
        send_order(lock);
        lock.unlock();
        engine->start();
        lock.lock();
    }

    // Sends orders also while there is no connection: QuickFIX keeps them then.
    void trade() {
        for (;;) {
            Lock lock(mutex);
            changed.wait(lock, [this] { return rate > 0; });
            Seconds pause(1.0 / rate);
            send_order(lock);
            lock.unlock();
            std::this_thread::sleep_for(pause);
        }
    }

    void send_order(Lock& lock, std::map<int, std::string> fields = {}) {
        unknown.insert(++sent);
        fields.insert({{11, "Q" + std::to_string(sent)}, {21, "1"}, {38, "1"}, {40, "2"}, {44, "1.00"}, {54, "1"},
                       {55, sent % 10 ? symbol : "NIX"}, {59, "3"}});
        FIX::Message message;
        message.getHeader().setField(35, "D");
        message.setField(FIX::TransactTime(FIX::UtcTimeStamp(), 3));
        for (const auto& field : fields) message.setField(field.first, field.second);
        // QuickFIX calls back while it holds a lock of its own.
        lock.unlock();
        FIX::Session::sendToTarget(message, session);
        lock.lock();
    }

    template <class Condition>
    void wait(Lock& lock, Condition holds) {
        size_t progress;
        do progress = answered + fills.size();
        while (!changed.wait_for(lock, PATIENCE, holds) && answered + fills.size() > progress);
    }

    void set_logged_on(bool is) {
        Lock lock(mutex);
        is_logged_on = is;
        changed.notify_all();
    }

    void onLogon(const FIX::SessionID&) override { set_logged_on(true); }
    void onLogout(const FIX::SessionID&) override { set_logged_on(false); }

    void toAdmin(FIX::Message& message, const FIX::SessionID&) override {
        Lock lock(mutex);
        attempts += message.getHeader().getField(35) == "A";
        changed.notify_all();
        show("sent", message);
    }

    void fromAdmin(const FIX::Message& message, const FIX::SessionID&) noexcept override {
        Lock lock(mutex);
        const std::string& type = message.getHeader().getField(35);
        if (type == "A") logons.push_back(std::stol(message.getHeader().getField(34)));
        refusals += type == "5" && !is_logged_on;
        show("received", message);
    }

    // A failed test shows the session's messages.
    static void show(const char* direction, const FIX::Message& message) {
        std::cerr << direction << " " << readable(message) << "\n";
    }

    static std::string readable(const FIX::Message& message) {
        std::string text = message.toString();
        std::replace(text.begin(), text.end(), '\x01', '|');
        return text;
    }

    void fromApp(const FIX::Message& message, const FIX::SessionID&) noexcept override {
        Lock lock(mutex);
        changed.wait(lock, [this] { return !is_stalled; });
        if (is_measuring) silence = std::max<Seconds>(silence, Clock::now() - heard_at);
        heard_at = Clock::now();
        is_measuring = rate > 0;
        if (keeps_reports) reports.push_back(readable(message));
        // An ExecutionReport names its order by 11, a BusinessMessageReject by 379.
        for (int tag : {11, 379}) {
            if (message.isSetField(tag)) answered += unknown.erase(std::stol(message.getField(tag).substr(1)));
        }
        if (message.isSetField(150) && message.getField(150) == "F") fills.insert(std::stol(message.getField(17)));
        changed.notify_all();
    }

    const FIX::SessionID session;
    const std::string symbol;
    FIX::FileStoreFactory store;
    const std::string dictionary;
    const std::vector<std::string> ports;
    std::unique_ptr<FIX::SocketInitiator> engine;

    // The mutex guards all that follows.
    std::mutex mutex;
    std::condition_variable changed;
    size_t rate = 0, sent = 0, answered = 0, attempts = 0, refusals = 0;
    bool is_logged_on = false, is_stalled = false, is_measuring = false, keeps_reports = false;
    std::vector<std::string> reports;
    std::set<long> unknown, fills;
    std::vector<long> logons;
    Clock::time_point heard_at;
    Seconds silence{0};
};

int main(int count, char** arguments) {
    Broker broker({arguments + 1, arguments + count});
    for (std::string line, command; std::getline(std::cin, line);) {
        size_t number = 0;
        std::istringstream(line) >> command >> number;
        if (command == "send") broker.send(line.substr(command.size() + 1));
        else if (command == "reports") broker.print_reports(number);
        else broker.run(command, number);
    }
    // Destructors would wait for the other threads.
    std::_Exit(0);
}

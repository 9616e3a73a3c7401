// SPDX-License-Identifier: MIT
// The judge's worker for libpqxx; ../README.md has its commands.
#include <holdfast/pqxx.hpp>

#include <iostream>
#include <map>
#include <sstream>

namespace
{

struct work_failed {
};

struct command {
    std::vector<std::pair<std::string, std::string>>  steps;
    std::map<std::string, std::optional<std::string>> words;
    std::vector<std::string>                          names;

    explicit command(const std::string &line)
    {
        std::istringstream input(line);

        for (std::string word; std::getline(input, word, '\t');) {
            const auto &[name, value] =
                steps.emplace_back(word.substr(0, word.find('=')), word.substr(word.find('=') + 1));
            words[name] = value;
            if (name == "name")
                names.push_back(value);
        }
    }

    int number(const std::string &name)
    {
        return std::stoi(words[name].value_or("0"));
    }

    holdfast::transaction_options options()
    {
        holdfast::transaction_options o;

        o.key = words["key"];
        o.request = words["request"];
        o.every = words["every"].value_or("");
        o.retries = number("retries");
        o.keep = holdfast::milliseconds(number("keep"));
        o.lock.lease = holdfast::milliseconds(number("lease"));
        o.wait = words["wait"] ? holdfast::milliseconds(number("wait")) : holdfast::forever;
        return o;
    }
};

// As an application might, it wraps the driver's error in one of its own.
void send(pqxx::work &tx, const std::string &sql, bool swallows)
try {
    tx.exec(sql);
} catch (const std::exception &failure) {
    if (!swallows)
        std::throw_with_nested(std::runtime_error(failure.what()));
}

void send_elsewhere(const std::string &url, const std::string &sql)
{
    pqxx::connection other(url);

    pqxx::nontransaction(other).exec(sql);
}

void lock(pqxx::work &tx, const std::string &list, holdfast::timeout wait)
{
    std::istringstream       input(list);
    std::vector<std::string> names, shared;

    for (std::string name; std::getline(input, name, ',');) {
        if (name[0] == '~')
            shared.push_back(name.substr(1));
        else
            names.push_back(name);
    }
#ifdef OF_RELEASE
    holdfast::lock_in(tx, names, {wait});
#else
    holdfast::lock_in(tx, names, {wait, {}, shared});
#endif
}

struct worker {
    std::string      url;
    holdfast::client client;
    pqxx::connection connection{url};
    int              balance = 0;

    void take_step(pqxx::work &tx, const std::string &name, const std::string &value)
    {
        if (name == "read")
            balance = tx.exec("SELECT balance FROM account WHERE id = " + tx.quote(value))[0][0].as<int>();
        else if (name == "write")
            tx.exec("UPDATE account SET balance = " + tx.quote(balance + 1) + " WHERE id = " + tx.quote(value));
        else if (name == "sql" && value == "COMMIT")
            tx.commit();
        else if (name == "sql" && value == "ROLLBACK")
            tx.abort();
        else if (name == "sql" || name == "try" || name == "late")
            send(tx, value, name != "sql");
        else if (name == "outside" || name == "second")
            send_elsewhere(name == "second" ? url + "_second" : url, value);
        else if (name == "nested")
            holdfast::transact(client, {"nested"}, connection, [](pqxx::work &) {});
        else if (name == "pause" && std::cout << "paused" << std::endl)
            std::cin.get();
        else if (name == "fail")
            throw work_failed();
    }

    std::string work(pqxx::work &tx, command &call)
    {
        std::cout << "began" << std::endl;
        for (const auto &[name, value] : call.steps)
            if (name == "lock")
                lock(tx, value, call.options().wait);
            else
                take_step(tx, name, value);
        return call.words["result"].value_or("");
    }

    std::string transact(command &call)
    {
        const auto                body = [&](pqxx::work &tx) { return work(tx, call); };
        std::optional<pqxx::work> outer;

        if (call.words["peek"])
            pqxx::nontransaction(connection).exec("SELECT balance FROM account");
        if (call.words["inside"])
            outer.emplace(connection);
        return holdfast::transact(client, call.names, connection, body, call.options()).result;
    }

    std::string run(command call)
    try {
        if (call.words["transact"])
            return "ok " + transact(call);
        if (call.words["install"]) {
            holdfast::install_guards(connection);
        } else if (call.words["prune"]) {
            holdfast::prune_guards(connection);
        } else {
            pqxx::work unguarded(connection);
            work(unguarded, call);
            unguarded.commit();
        }
        return "ok";
    } catch (const work_failed &) {
        return "failed";
    } catch (const holdfast::error &failure) {
        return hf_status_name(failure.status()) + std::string(" ") + failure.what();
    } catch (const std::exception &failure) {
        const std::string text = failure.what();
        return "other " + text.substr(0, text.find('\n'));
    }
};

} // namespace

int main(int argc, char *argv[])
try {
    if (argc < 4)
        throw std::runtime_error("usage: worker LIBRARY DATABASE_URL STORE_URL [CHARSET]");
    worker self{argv[2], holdfast::client(argv[3])};
    if (argc > 4)
        self.connection.set_client_encoding(argv[4]);
    std::cout << "ready" << std::endl;
    for (std::string line; std::getline(std::cin, line);)
        std::cout << self.run(command(line)) << std::endl;
} catch (const std::exception &failure) {
    std::cerr << failure.what() << '\n';
    return 1;
}

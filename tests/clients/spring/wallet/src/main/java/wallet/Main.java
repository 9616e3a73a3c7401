// SPDX-License-Identifier: MIT
package wallet;

import java.util.Scanner;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.annotation.EnableCaching;

/** Serves requests from standard input: a ticket, and then "pay ORDER", "refund ORDER" or "balance WALLET". */
@SpringBootApplication
@EnableCaching
public class Main {
    @Autowired private Payments payments;
    @Autowired private Wallets wallets;

    public static void main(String[] arguments) {
        Main service = SpringApplication.run(Main.class, arguments).getBean(Main.class);
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            String ticket = input.next();
            String verb = input.next();
            long id = input.nextLong();
            new Thread(() -> System.out.println("reply " + ticket + " " + service.serve(verb, id))).start();
        }
    }

    private Object serve(String verb, long id) {
        try {
            if (verb.equals("balance")) return wallets.balance(id);
            if (verb.equals("pay")) payments.pay(id);
            else payments.refund(id);
            return "done";
        } catch (RuntimeException e) {
            return e;
        }
    }
}

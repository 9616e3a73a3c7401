// SPDX-License-Identifier: MIT
package bank;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

/** A row of the table account. */
@Entity
public class Account {
    @Id
    String id;

    int balance;
}

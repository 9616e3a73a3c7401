// SPDX-License-Identifier: MIT
import jakarta.persistence.Entity;
import jakarta.persistence.Id;

/** The entity of an account. */
@Entity(name = "account")
class Account {
    @Id
    String id;
    int balance;
}

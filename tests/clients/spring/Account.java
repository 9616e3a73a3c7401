// SPDX-License-Identifier: MIT
package shop;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
class Account {
    @Id String id;
    long balance;
}

// SPDX-License-Identifier: MIT
package shop;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.Table;

/** A row of the C demo's table. */
@Entity
@Table(name = "settlement_orders")
class Order {
    enum Status { OPEN, SETTLING, SETTLED, FAILED }

    @Id String id;
    long amountCents;
    Status status;
}

-- SPDX-License-Identifier: MIT
-- An order goes from "open" through "settling" to "settled" or "declined". Only the gateway has a list of the charges.
CREATE TABLE orders (id BIGINT PRIMARY KEY, cents BIGINT NOT NULL, status VARCHAR(8) NOT NULL, INDEX (status));

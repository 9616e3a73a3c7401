// SPDX-License-Identifier: MIT
package cabinets;

import org.apache.ibatis.annotations.Mapper;
import org.apache.ibatis.annotations.Select;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** {@link Load} without Holdfast's locks. The query for the balance locks the account, so no statement is added. */
@Service
class RowLockLoad {
    @Mapper
    interface Accounts {
        @Select("SELECT balance FROM accounts WHERE id = #{id} FOR UPDATE")
        long lockBalance(long id);
    }

    private final Accounts accounts;
    private final Tables tables;

    RowLockLoad(Accounts accounts, Tables tables) {
        this.accounts = accounts;
        this.tables = tables;
    }

    public static void main(String[] arguments) throws Exception {
        Load.serve(arguments, context -> context.getBean(RowLockLoad.class)::settle);
    }

    /** The benchmark's accounts can pay for all of their orders. */
    @Transactional
    public String settle(long account, long id) {
        long balance = accounts.lockBalance(account);
        Tables.Order order = tables.order(account, id);
        if (!order.status().equals("open")) return order.status();
        tables.setBalance(account, balance - order.cents());
        tables.addCharge(id, order.cents());
        tables.setStatus(id, "settled");
        return "settled";
    }
}

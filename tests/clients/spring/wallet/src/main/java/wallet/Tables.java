// SPDX-License-Identifier: MIT
package wallet;

import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Mapper;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.annotations.Update;

@Mapper
public interface Tables {
    record Order(long wallet, long cents) {}

    @Select("SELECT wallet, cents FROM orders WHERE id = #{id}")
    Order order(long id);

    @Update("UPDATE orders SET status = #{status} WHERE id = #{id}")
    void setStatus(long id, String status);

    @Select("SELECT balance FROM wallets WHERE id = #{id}")
    long balance(long id);

    @Update("UPDATE wallets SET balance = #{balance} WHERE id = #{id}")
    void setBalance(long id, long balance);

    @Select("SELECT points FROM wallets WHERE id = #{id}")
    long points(long id);

    @Update("UPDATE wallets SET points = #{points} WHERE id = #{id}")
    void setPoints(long id, long points);

    @Insert("INSERT INTO ledger (order_id, cents, balance) VALUES (#{order}, #{cents}, #{balance})")
    void addEntry(long order, long cents, long balance);
}

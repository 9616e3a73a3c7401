// SPDX-License-Identifier: MIT
package cabinets;

import com.baomidou.mybatisplus.annotation.TableName;

@TableName("orders")
class Order {
    Long id;
    Long cents;
    String status;
}

// SPDX-License-Identifier: MIT
package cabinets;

import com.baomidou.mybatisplus.core.mapper.BaseMapper;
import java.util.List;
import org.apache.ibatis.annotations.Mapper;
import org.apache.ibatis.annotations.Select;

@Mapper
interface OrderMapper extends BaseMapper<Order> {
    @Select("SELECT id FROM orders WHERE status = 'settling'")
    List<Long> selectSettling();
}

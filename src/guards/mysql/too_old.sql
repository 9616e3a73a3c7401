SELECT IF((LEFT(VERSION(), 2) = '5.' OR LEFT(VERSION(), 6) BETWEEN '8.0.11' AND '8.0.28') /*!80029 AND FALSE */ /*M! AND FALSE */
          AND NOT EXISTS (SELECT 1 FROM information_schema.routines WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_refuse'),
          CONCAT('the guards need MySQL 8.0.29 or later, so upgrade this server from ', SUBSTRING_INDEX(VERSION(), '-', 1)),
          IF(FALSE /*M! OR NOT EXISTS (SELECT 1 FROM information_schema.global_variables WHERE variable_name = 'INNODB_SNAPSHOT_ISOLATION') */,
             CONCAT('the guards need MySQL 8.0.29, or MariaDB 10.11.8 or 11.4.2, so upgrade this server from ', SUBSTRING_INDEX(VERSION(), '-', 1)), '-'))

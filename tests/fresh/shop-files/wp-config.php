<?php
define('DB_NAME', 'shop');
define('DB_USER', 'shop');
define('DB_PASSWORD', 'secret');
define('DB_HOST', 'localhost');
define('WP_HOME', 'http://192.168.0.111');
define('WP_SITEURL', WP_HOME);
define('WP_DEFAULT_THEME', 'shop');
define('DISABLE_WP_CRON', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
$table_prefix = 'wp_';
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';

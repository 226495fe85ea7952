<?php
define('WP_INSTALLING', true);
function wp_new_blog_notification() {}
require '/var/www/shop/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
wp_install('shop', 'editor', 'ops@example.org', false, '', 'secret');
update_option('permalink_structure', '');
update_option('active_plugins', ['catalog/catalog.php']);

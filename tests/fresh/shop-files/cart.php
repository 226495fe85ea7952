<?php
// The shop's own functions: a cart in a PHP session, a slow search, and the button that updates the plugin.
add_action('wp_loaded', function () {
    if (isset($_GET['cart'])) {
        session_start();
        $_SESSION['cart'][] = $_GET['cart'];
        exit(implode(',', $_SESSION['cart']) . ' on ' . gethostname());
    }
    if (isset($_GET['slow'])) {
        sleep(2);
        exit('found');
    }
    if (isset($_GET['update'])) {
        require_once ABSPATH . 'wp-admin/includes/admin.php';
        require_once ABSPATH . 'wp-admin/includes/class-wp-upgrader.php';
        $offer = (object)['package' => '/var/tmp/catalog.zip', 'new_version' => $_GET['update']];
        add_filter('pre_site_transient_update_plugins', fn() => (object)['response' => ['catalog/catalog.php' => $offer]]);
        $results = (new Plugin_Upgrader(new Automatic_Upgrader_Skin()))->bulk_upgrade(['catalog/catalog.php']);
        exit(is_array($results['catalog/catalog.php'] ?? null) ? 'updated' : print_r($results, true));
    }
});

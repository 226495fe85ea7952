<?php
// Records each run under the minute in which it began.
require __DIR__ . '/wp-load.php';
$wpdb->insert('jobs', ['minute' => intdiv($_SERVER['REQUEST_TIME'], 60), 'host' => gethostname()]);

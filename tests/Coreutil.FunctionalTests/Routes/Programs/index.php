<?php
switch (parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH)) {
    case '/work':
        sleep((int) $_GET['seconds']);
        echo getenv('VERSION'), " {$_SERVER['REQUEST_METHOD']} {$_SERVER['HTTP_X_FORWARDED_PROTO']} ", file_get_contents('php://input');
        break;
    case '/events':
        header('Content-Type: text/event-stream');
        ob_end_flush();
        for ($second = 0; $second < 3; $second++) {
            echo "data: tick\n\n";
            flush();
            sleep(1);
        }
        break;
    case '/form':
        echo 'item=1';
        break;
    default:
        echo 'ok';
}

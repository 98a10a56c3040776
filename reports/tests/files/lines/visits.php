<?php
// Counts visits in Redis, with a lost update.
require "vendor/redis_driver.php";

class Visits
{
    public static function count(): void
    {
        $count = (int) call("GET", "visits");
        call("SET", "visits", (string) ($count + 1));
    }
}

if ($_SERVER["REQUEST_METHOD"] === "POST") {
    Visits::count();
}

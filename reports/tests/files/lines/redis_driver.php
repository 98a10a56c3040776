<?php
// Stands for an installed driver.
function call(string ...$words): string
{
    $redis = fsockopen("redis", 6379);
    $parts = array_map(fn ($word) => "$" . strlen($word) . "\r\n$word\r\n", $words);
    fwrite($redis, "*" . count($words) . "\r\n" . implode($parts));
    return explode("\r\n", fread($redis, 4096))[1];
}

<?php
function nothing(
    $word = 'NEW'
) {
}

function choose($word)
{
    if (!$word) nothing(); else $word = nothing() === null ? strval($word) : 'a';
    if ($word === 'a') {
        return 500;
    } elseif ($word === 'NEW') {
        return 500;
    } else if ($other = $word . 'NEW') {
        return 200;
    } elseif ($other === 'NEW') {
        return 500;
    }
}

http_response_code(choose('b'));

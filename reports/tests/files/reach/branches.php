<?php
function nothing(
    $word = 'NEW'
) {
}

function choose($word)
{
    if (nothing()) exit; else $word = !$word ? strval(0) : $word;
    if ($word !== 'b') {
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

<?php
function row($word)
{
    $class = 'NEW'; // A comment ends with the code. ?>
    <li class="<?= $class ?>">It's { here
    <?php if ($word === 'a') { ?>
        <?php echo 'NEW' ?>
    <?php } else { ?>
        <b><?= $word; ?></b>
    <?php }
    foreach ([$word] as $one): ?>
        <?php echo $one . 'NEW' ?>
    <?php endforeach;
}
?>
<ul><?php row('b' . 'NEW') ?></ul>

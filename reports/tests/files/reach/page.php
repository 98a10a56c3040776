<?php
function row($word)
{
    $class = 'NEW'; // A comment ends with the code. ?>
    <li class="<?= $class ?>">It's { here
    <?php if ($word === 'a') { ?>
        <?php echo 'NEW' ?>
    <?php } else { ?>
        <b><?= $word . 'NEW'; ?></b>
    <?php }
    foreach ([$word] as $one): ?>
        <?php echo $one . 'NEW' ?>
    <?php endforeach;
    foreach ([] as $one): ?>
        <?= $one . 'NEW' ?>
        <i>NEW</i>
    <?php endforeach;
}
?>
<ul><?php row('b' . 'NEW') ?></ul>

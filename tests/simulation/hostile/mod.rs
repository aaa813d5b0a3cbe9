mod floods;
mod leaders;
mod nodes;
mod repair;

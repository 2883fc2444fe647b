module used

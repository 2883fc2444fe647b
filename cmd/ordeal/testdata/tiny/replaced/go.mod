module replaced

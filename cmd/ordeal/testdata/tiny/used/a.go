package used

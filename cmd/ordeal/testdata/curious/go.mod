module example.com/curious

go 1.27

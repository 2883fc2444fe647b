module leaky

go 1.27

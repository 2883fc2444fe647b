module paxoskv

go 1.26.0

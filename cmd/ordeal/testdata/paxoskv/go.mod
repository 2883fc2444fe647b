module paxoskv

go 1.27.0

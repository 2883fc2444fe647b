module racy

go 1.27

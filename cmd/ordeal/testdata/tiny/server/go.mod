module tiny

go 1.27

require replaced v0.0.0

replace replaced => ../replaced

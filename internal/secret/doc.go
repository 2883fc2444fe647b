// Package secret keeps a user's secrets out of Ordeal's output.
//
// The secrets of a process are the values that it has taken from the environment ([Resolve]), and
// the literals of its configuration that a server may echo ([AddLiterals]). They belong to the
// process, as its environment and its terminal do, and are never forgotten. All functions are safe
// for concurrent use, and masking costs nothing in a process without secrets.
//
// Text is masked where it leaves a run, so checks see the original. Structured data is masked
// before it is encoded ([Value]), so a secret such as "true" or "1234" cannot damage a file.
//
// How widely a secret is masked depends on how likely it is to occur by coincidence:
//
//   - a distinctive one, such as "hunter2", wherever it occurs, and also if its end was cut off;
//   - an ordinary word or number, such as "admin", only as a whole word of free text;
//   - one shorter than [LengthMin] only after its name, as in "--password=abc".
//
// Masking a server's responses as they arrive could change a verdict, and masking the finished
// files would miss compressed data.
package secret

#pragma once
// Empty: the library has no functions to call. It takes effect when it is preloaded.

/* The module's way in. The host calls pymw_start once, and pymw_go after each suspension.

   It starts Python as the command `python` does, for `-c TEXT`, `-m MODULE`, a script, a folder or a zip file. Python's
   own main function cannot be used: it would wait on the C stack for the program's end. */
#include "Python.h"
#include "pycore_interp.h"
#include "pycore_pathconfig.h"
#include "pycore_pylifecycle.h"
#include "pycore_pystate.h"
#include "guest/equivalents.h"
#include "guest/suspend.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wasi/api.h>

#define EXPORT(name) __attribute__((export_name(#name))) name
#define LIBRARY L"/lib/library.zip"

enum { ENDED = 0, SUSPENDED = 1, FAILED = 2 };

int EXPORT(pymw_stop_address)(void) { return (int)&pymw_stop; }

/* End the process with the status that the pending exception stands for. */
static void fail(void) {
    PyErr_Print(); /* ends it after SystemExit */
    if (Py_FinalizeEx() < 0) {
        exit(120);
    }
    exit(1);
}

/* Do after the program what `python` does. */
static int ended(PyObject *result) {
    if (result == NULL) {
        if (pymw_is_suspended()) {
            return SUSPENDED;
        }
        fail();
    }
    Py_DECREF(result);
    _PyInterpreterState_SetNotRunningMain(_PyInterpreterState_GET());
    if (Py_FinalizeEx() < 0) {
        exit(120); /* its last output could not be written */
    }
    return ENDED;
}

/* Search for modules only in PYTHONPATH and the library; let nothing look for Python's other folders. */
static PyStatus set_paths(PyConfig *config) {
    struct { wchar_t **field; const wchar_t *value; } names[] = {
        {&config->home, L"/"},
        {&config->prefix, L"/"},
        {&config->base_prefix, L"/"},
        {&config->exec_prefix, L"/"},
        {&config->base_exec_prefix, L"/"},
        {&config->stdlib_dir, L"/lib"},
        {&config->executable, L""},
        {&config->base_executable, L""},
    };
    for (size_t i = 0; i < Py_ARRAY_LENGTH(names); i++) {
        PyStatus status = PyConfig_SetString(config, names[i].field, names[i].value);
        if (PyStatus_Exception(status)) {
            return status;
        }
    }
    config->module_search_paths_set = 1;
    wchar_t *paths = _PyMem_RawWcsdup(config->pythonpath_env != NULL ? config->pythonpath_env : L""), *rest;
    PyStatus status = paths == NULL ? PyStatus_NoMemory() : PyStatus_Ok();
    for (wchar_t *path = paths; !PyStatus_Exception(status) && (path = wcstok(path, L":", &rest)); path = NULL) {
        status = PyWideStringList_Append(&config->module_search_paths, path);
    }
    PyMem_RawFree(paths);
    if (PyStatus_Exception(status)) {
        return status;
    }
    return PyWideStringList_Append(&config->module_search_paths, LIBRARY);
}

static PyStatus initialize(int argc, char **argv) {
    PyConfig config;
    PyConfig_InitPythonConfig(&config);
    PyStatus status = PyConfig_SetBytesArgv(&config, argc, argv);
    if (!PyStatus_Exception(status)) {
        status = PyConfig_Read(&config);
    }
    if (!PyStatus_Exception(status)) {
        status = set_paths(&config);
    }
    if (!PyStatus_Exception(status)) {
        status = Py_InitializeFromConfig(&config);
    }
    PyConfig_Clear(&config);
    return status;
}

/* Put a path before all others in sys.path. */
static int add_path(PyObject *path) {
    PyObject *paths = PySys_GetObject("path");
    return paths == NULL ? -1 : PyList_Insert(paths, 0, path);
}

/* Put what `python` searches first into sys.path: a folder or zip file that is run, else the script's folder.
   Returns 1 if the script is a folder or zip file, -1 if it fails. */
static int add_first_path(const PyConfig *config) {
    if (config->run_filename != NULL) {
        PyObject *file = PyUnicode_FromWideChar(config->run_filename, -1);
        PyObject *importer = file == NULL ? NULL : PyImport_GetImporter(file);
        int result = importer == NULL ? -1 : importer == Py_None ? 0 : add_path(file) < 0 ? -1 : 1;
        Py_XDECREF(importer);
        Py_XDECREF(file);
        if (result != 0) {
            return result;
        }
    }
    PyObject *path = NULL;
    if (config->safe_path) {
        return 0;
    }
    int found = _PyPathConfig_ComputeSysPath0(&config->argv, &path);
    int result = found > 0 ? add_path(path) : found;
    Py_XDECREF(path);
    return result;
}

/* Return the code of the text after -c, known to linecache so that tracebacks show its lines. */
static PyObject *code_of_command(const wchar_t *command) {
    PyObject *text = PyUnicode_FromWideChar(command, -1);
    PyObject *name = PyUnicode_FromString("<string>");
    const char *bytes = text == NULL ? NULL : PyUnicode_AsUTF8(text);
    PyCompilerFlags flags = _PyCompilerFlags_INIT;
    flags.cf_flags |= PyCF_IGNORE_COOKIE;
    PyObject *code = bytes && name ? Py_CompileStringObject(bytes, name, Py_file_input, &flags, -1) : NULL;
    PyObject *linecache = code == NULL ? NULL : PyImport_ImportModule("linecache");
    PyObject *done = linecache == NULL ? NULL : PyObject_CallMethod(linecache, "_register_code", "OOO", code, text, name);
    if (done == NULL) {
        Py_CLEAR(code);
    }
    Py_XDECREF(done);
    Py_XDECREF(linecache);
    Py_XDECREF(name);
    Py_XDECREF(text);
    return code;
}

/* Return the code that runs a module as `python -m` does. */
static PyObject *code_of_module(const wchar_t *module, int is_named) {
    PyObject *name = PyUnicode_FromWideChar(module, -1);
    PyObject *text = PyUnicode_FromFormat("import runpy; runpy._run_module_as_main(%R, %d)", name, is_named);
    Py_XDECREF(name);
    PyObject *code = text == NULL ? NULL : Py_CompileString(PyUnicode_AsUTF8(text), "<frozen start>", Py_file_input);
    Py_XDECREF(text);
    return code;
}

/* Return a file's bytes, or end as `python` does if it cannot be read. */
static PyObject *read_script(PyObject *path) {
    PyObject *io = PyImport_ImportModule("_io");
    PyObject *file = io == NULL ? NULL : PyObject_CallMethod(io, "open", "Os", path, "rb");
    PyObject *bytes = file == NULL ? NULL : PyObject_CallMethod(file, "read", NULL);
    PyObject *closed = file == NULL ? NULL : PyObject_CallMethod(file, "close", NULL);
    Py_XDECREF(closed);
    Py_XDECREF(file);
    Py_XDECREF(io);
    if (bytes == NULL && PyErr_ExceptionMatches(PyExc_OSError)) {
        PyObject *error = PyErr_GetRaisedException();
        PySys_FormatStderr("python: can't open file %R: %S\n", path, error);
        exit(2);
    }
    return bytes;
}

/* Give __main__ the attributes that a script's module has. */
static int describe_script(PyObject *globals, PyObject *path) {
    PyObject *machinery = PyImport_ImportModule("importlib.machinery");
    PyObject *loader =
        machinery == NULL ? NULL : PyObject_CallMethod(machinery, "SourceFileLoader", "sO", "__main__", path);
    int failed = loader == NULL || PyDict_SetItemString(globals, "__loader__", loader) < 0 ||
                 PyDict_SetItemString(globals, "__file__", path) < 0 ||
                 PyDict_SetItemString(globals, "__cached__", Py_None) < 0;
    Py_XDECREF(loader);
    Py_XDECREF(machinery);
    return failed ? -1 : 0;
}

static PyObject *code_of_script(const wchar_t *file, PyObject *globals) {
    PyObject *path = PyUnicode_FromWideChar(file, -1), *code = NULL;
    PyObject *bytes = path == NULL ? NULL : read_script(path);
    if (bytes != NULL && describe_script(globals, path) == 0) {
        /* The built-in function minds encodings, and bytes that are zero. */
        PyObject *compile = PyMapping_GetItemString(PyEval_GetBuiltins(), "compile");
        code = compile == NULL ? NULL : PyObject_CallFunction(compile, "OOsii", bytes, path, "exec", 0, 1);
        Py_XDECREF(compile);
    }
    Py_XDECREF(bytes);
    Py_XDECREF(path);
    return code;
}

/* Begin in the first folder that the host has given, as fd 3, if that is the task's: wasi-libc begins in "/". It is the
   user's home, too, where many programs look for their settings. */
static void enter_folder(void) {
    __wasi_prestat_t folder;
    if (__wasi_fd_prestat_get(3, &folder) == 0) {
        char *name = calloc(folder.u.dir.pr_name_len + 1, 1);
        if (name != NULL && __wasi_fd_prestat_dir_name(3, (uint8_t *)name, folder.u.dir.pr_name_len) == 0 &&
            strcmp(name, "/lib") != 0 && strcmp(name, "/in") != 0) {
            chdir(name);
            setenv("HOME", name, 0);
            setenv("USER", "task", 0);
        }
        free(name);
    }
}

int EXPORT(pymw_start)(void) {
    size_t count, size;
    if (__wasi_args_sizes_get(&count, &size) != 0) {
        return FAILED;
    }
    char **argv = calloc(count + 1, sizeof *argv), *buffer = malloc(size + 1);
    if (argv == NULL || buffer == NULL || __wasi_args_get((uint8_t **)argv, (uint8_t *)buffer) != 0) {
        return FAILED;
    }
    enter_folder();
    PyStatus status = initialize((int)count, argv);
    free(argv);
    free(buffer);
    if (PyStatus_Exception(status)) {
        Py_ExitStatusException(status);
    }
    const PyConfig *config = _Py_GetConfig();
    PyObject *globals = PyModule_GetDict(PyImport_AddModule("__main__")), *code = NULL;
    int is_folder = add_first_path(config);
    _PyInterpreterState_SetRunningMain(_PyInterpreterState_GET());
    if (is_folder < 0 || pymw_load_equivalents() < 0) {
        fail();
    } else if (config->run_command != NULL) {
        code = code_of_command(config->run_command);
    } else if (config->run_module != NULL) {
        code = code_of_module(config->run_module, 1);
    } else if (is_folder) {
        code = code_of_module(L"__main__", 0);
    } else if (config->run_filename != NULL) {
        code = code_of_script(config->run_filename, globals);
    } else {
        fputs("python: no program was given: use -c TEXT, -m MODULE or a file's name\n", stderr);
        exit(2);
    }
    if (code == NULL) {
        fail();
    }
    PyObject *result = pymw_run(code, globals);
    Py_DECREF(code);
    return ended(result);
}

int EXPORT(pymw_go)(void) { return ended(pymw_resume()); }

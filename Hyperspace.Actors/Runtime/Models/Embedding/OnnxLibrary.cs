using System.Runtime.InteropServices;
using Microsoft.ML.OnnxRuntime;

namespace Hyperspace.Actors.Runtime.Models.Embedding;

/// <summary>Loads the native ONNX Runtime library, once per process, with its telemetry turned off.</summary>
internal static partial class OnnxLibrary
{
    /// <summary>The environment variable that holds the library's path on a platform for which none is shipped.</summary>
    public const string PathVariable = "HYPERSPACE_ONNXRUNTIME";

    private const string TelemetryVariable = "ORT_DISABLE_TELEMETRY";

    private static readonly Lazy<OrtEnv> Loaded = new(() => Load(Environment.GetEnvironmentVariable(PathVariable)));

    /// <exception cref="ModelResponseException">The library is missing or too old.</exception>
    public static void EnsureLoaded() => _ = Loaded.Value;

    /// <summary>Returns freed memory to the system. Otherwise glibc retains most of a released model.</summary>
    public static unsafe void TrimHeap()
    {
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var trim))
        {
            ((delegate* unmanaged<nuint, int>)trim)(0);
        }
    }

    internal static OrtEnv Load(string? path)
    {
        var (system, file) = GetNativeLibrary();
        var platform = $"{system}-{RuntimeInformation.ProcessArchitecture}".ToLowerInvariant();
        if (string.IsNullOrEmpty(path))
        {
            path = Path.Combine(AppContext.BaseDirectory, "runtimes", platform, "native", file);
        }

        try
        {
            // The library reports to its vendor as soon as it starts. On Unix, it does not see variables that .NET sets.
            Environment.SetEnvironmentVariable(TelemetryVariable, "1");
            if (!OperatingSystem.IsWindows() && SetVariable(TelemetryVariable, "1", overwrite: 1) != 0)
            {
                throw new ModelResponseException($"failed to set {TelemetryVariable}, so ONNX Runtime was not loaded");
            }

            var handle = NativeLibrary.Load(path);
            OrtEnv.DisableDllImportResolver = true;
            NativeLibrary.SetDllImportResolver(typeof(OrtEnv).Assembly, (name, _, _) => Path.GetFileNameWithoutExtension(name) == "onnxruntime" ? handle : 0);
            OrtEnv.Instance().DisableTelemetryEvents();
            return OrtEnv.Instance();
        }
        catch (Exception e) when (e is TypeLoadException or BadImageFormatException or TypeInitializationException or OnnxRuntimeException)
        {
            throw new ModelResponseException(
                $"failed to load ONNX Runtime from {path}. Set {PathVariable} to the path of {file}, version "
                    + $"{typeof(OrtEnv).Assembly.GetName().Version?.ToString(2)} or later, or start the peer with --embedder none"
            );
        }
    }

    private static (string System, string File) GetNativeLibrary()
    {
        if (OperatingSystem.IsWindows())
        {
            return ("win", "onnxruntime.dll");
        }

        return OperatingSystem.IsMacOS() ? ("osx", "libonnxruntime.dylib") : ("linux", "libonnxruntime.so");
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrite);
}

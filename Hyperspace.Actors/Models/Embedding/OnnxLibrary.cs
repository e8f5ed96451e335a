using System.Runtime.InteropServices;
using Microsoft.ML.OnnxRuntime;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>
/// Locates and loads the native ONNX Runtime library. The library is large and platform-specific, so Hyperspace does not ship it. The user either installs it
/// on the system's library search path, or sets its path in the environment variable named by <see cref="PathVariable"/>.
/// </summary>
internal static class OnnxLibrary
{
    /// <summary>The name of the environment variable that holds the library's path.</summary>
    public const string PathVariable = "HYPERSPACE_ONNXRUNTIME";

    private const string Name = "onnxruntime";

    private static readonly Lazy<(nint Handle, string Missing)> Loaded = new(Load);

    /// <summary>
    /// Returns whether the library is available. If not, <paramref name="reason"/> explains why and how to fix the problem. The lookup runs once per process.
    /// </summary>
    public static bool IsAvailable(out string reason)
    {
        reason = Loaded.Value.Missing;
        return reason.Length == 0;
    }

    /// <summary>
    /// Loads the library from a path, or from the system's search path if the path is null. On failure, returns 0, and <paramref name="reason"/> explains the
    /// problem and how to fix it.
    /// </summary>
    internal static nint LoadNativeLibrary(string? path, out string reason)
    {
        var found = path is null
            ? NativeLibrary.TryLoad(Name, typeof(InferenceSession).Assembly, null, out var handle)
            : NativeLibrary.TryLoad(path, out handle);
        if (found && !NativeLibrary.TryGetExport(handle, "OrtGetApiBase", out _))
        {
            NativeLibrary.Free(handle);
            (found, handle) = (false, 0);
        }

        reason =
            found ? ""
            : path is null
                ? $"The ONNX Runtime library was not found. Install it on the system's library search path, or set {PathVariable} to the path of "
                    + $"libonnxruntime.so, libonnxruntime.dylib or onnxruntime.dll. Then restart the peer."
            : $"The file in {PathVariable} could not be loaded as the ONNX Runtime library. Set the variable to the path of libonnxruntime.so, "
                + $"libonnxruntime.dylib or onnxruntime.dll for this platform. Then restart the peer.";
        return handle;
    }

    private static (nint Handle, string Missing) Load()
    {
        var handle = LoadNativeLibrary(Environment.GetEnvironmentVariable(PathVariable) is { Length: > 0 } path ? path : null, out var reason);
        if (handle == 0)
        {
            return (0, reason);
        }

        OrtEnv.DisableDllImportResolver = true;
        NativeLibrary.SetDllImportResolver(typeof(InferenceSession).Assembly, (name, _, _) => Path.GetFileNameWithoutExtension(name) == Name ? handle : 0);
        try
        {
            OrtEnv.Instance();
            return (handle, "");
        }
        catch (Exception e)
            when (e is TypeInitializationException or EntryPointNotFoundException or OnnxRuntimeException or NullReferenceException or ArgumentNullException)
        {
            // An old library returns null when a newer API version is requested.
            return (
                handle,
                $"The ONNX Runtime library is too old. Install version {typeof(InferenceSession).Assembly.GetName().Version?.ToString(2)} or later, "
                    + $"set {PathVariable} to its path, and restart the peer."
            );
        }
    }
}

using System.Reflection;
using System.Runtime.Loader;
using SharpFuzz;

namespace Hyperspace.Fuzz.Engine;

/// <summary>
/// An assembly load context in which Hyperspace.Libp2p records edge coverage. SharpFuzz instruments a copy of the library, and a second copy of this program is
/// bound to it. The build output is not modified.
/// </summary>
public sealed class InstrumentedLibrary : AssemblyLoadContext
{
    private const string Library = "Hyperspace.Libp2p";
    private readonly byte[] _instrumented = Instrument();

    /// <summary>Instruments the library and loads this program into the new context.</summary>
    public InstrumentedLibrary()
        : base("instrumented")
    {
        CoverageMap.EnsureAllocated();
        Program = LoadFromAssemblyPath(typeof(InstrumentedLibrary).Assembly.Location);
    }

    /// <summary>The second copy of this program, which is bound to the instrumented library.</summary>
    public Assembly Program { get; }

    /// <summary>Whether the calling code runs in an instrumented load context.</summary>
    public static bool IsCurrent => GetLoadContext(typeof(InstrumentedLibrary).Assembly) is { } context && context != Default;

    /// <inheritdoc/>
    protected override Assembly? Load(AssemblyName assemblyName) => assemblyName.Name == Library ? LoadFromStream(new MemoryStream(_instrumented)) : null;

    private static byte[] Instrument()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-fuzz-");
        try
        {
            var copy = Path.Combine(folder.FullName, Library + ".dll");
            File.Copy(Path.Combine(AppContext.BaseDirectory, Library + ".dll"), copy);
            _ = Fuzzer.Instrument(copy, _ => true, Options.Value);
            return File.ReadAllBytes(copy);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}

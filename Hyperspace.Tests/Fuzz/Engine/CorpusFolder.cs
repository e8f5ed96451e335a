using System.Reflection;
using System.Security.Cryptography;

namespace Hyperspace.Fuzz.Engine;

/// <summary>A target's corpus in the source tree. Each input is a small file that is named after the hash of its content.</summary>
/// <remarks>Files whose names start with <c>crash-</c> once violated an invariant. Minimization never removes them.</remarks>
public sealed class CorpusFolder(string folder)
{
    private const string CrashPrefix = "crash-";

    /// <summary>The root folder of all corpora, inside the project folder in the source tree.</summary>
    public static string Root { get; } =
        typeof(CorpusFolder).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().First(a => a.Key == "FuzzCorpusFolder").Value!;

    /// <summary>Returns the corpus of a target.</summary>
    public static CorpusFolder ForTarget(FuzzTarget target) => new(Path.Combine(Root, target.Name));

    /// <summary>Returns all inputs, crashes first, or an empty list if the folder does not exist.</summary>
    public IReadOnlyList<byte[]> Read() => [.. GetFiles().Select(File.ReadAllBytes)];

    /// <summary>Saves an input that violated an invariant, and returns the file name.</summary>
    public string AddCrash(byte[] input) => Write(CrashPrefix, input);

    /// <summary>Replaces all inputs except the crashes.</summary>
    public void Replace(IEnumerable<byte[]> inputs)
    {
        foreach (var file in GetFiles().Where(f => !IsCrash(f)))
        {
            File.Delete(file);
        }

        foreach (var input in inputs)
        {
            Write("", input);
        }
    }

    /// <summary>Returns the inputs that once violated an invariant.</summary>
    public IReadOnlyList<byte[]> ReadCrashes() => [.. GetFiles().Where(IsCrash).Select(File.ReadAllBytes)];

    private static bool IsCrash(string file) => Path.GetFileName(file).StartsWith(CrashPrefix, StringComparison.Ordinal);

    private IEnumerable<string> GetFiles() =>
        Directory.Exists(folder) ? Directory.GetFiles(folder).OrderBy(f => !IsCrash(f)).ThenBy(f => f, StringComparer.Ordinal) : [];

    private string Write(string prefix, byte[] input)
    {
        Directory.CreateDirectory(folder);
        var name = prefix + Convert.ToHexStringLower(SHA256.HashData(input))[..16];
        File.WriteAllBytes(Path.Combine(folder, name), input);
        return name;
    }
}

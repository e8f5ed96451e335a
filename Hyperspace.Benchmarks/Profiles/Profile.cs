using System.Text.RegularExpressions;

namespace Hyperspace.Benchmarks.Profiles;

/// <summary>A Hyperspace method, and the percentage of samples in which it is the innermost frame that matches a category.</summary>
internal sealed record MethodShare(string Method, double Percent);

/// <summary>
/// A CPU profile with samples grouped by category. Each sample counts toward the innermost frame that matches a category, so time in collection classes,
/// allocation and the kernel is attributed to the caller.
/// </summary>
/// <param name="Load">The name of the workload.</param>
/// <param name="Samples">The number of samples.</param>
/// <param name="Percent">The percentage of samples in each of the <see cref="Categories"/>.</param>
/// <param name="Costliest">The Hyperspace method with the most samples.</param>
internal sealed partial record Profile(string Load, int Samples, IReadOnlyDictionary<string, double> Percent, MethodShare Costliest)
{
    private const string Compiling = "compiling";
    private const string Other = "other runtime code";

    // A managed frame has its assembly in brackets before the class name. A native frame has its file in parentheses.
    private static readonly (string Part, string[] Marks)[] Rules =
    [
        ("thread spinning, sleeping and waking", ["LowLevelLifoSemaphore", "sched_yield", "futex", "pthread_cond"]),
        (Compiling, ["libclrjit"]),
        ("sockets and pipes", ["[System.Net.Sockets]", "epoll_wait", "__send", "__libc_send", "__libc_recv"]),
        ("disk syncs", ["fsync"]),
        ("SQLite", ["libe_sqlite3", "[SQLitePCLRaw", "[Microsoft.Data.Sqlite]", "__libc_pwrite", "__fcntl"]),
        ("signatures, hashes and ciphers", ["libsodium", "libsecp256k1", "libcrypto", "[NSec", "[NBitcoin", "[BouncyCastle", "[System.Security.Cryptography]"]),
        ("JSON and protobuf", ["[System.Text.Json]", "[Google.Protobuf]"]),
        ("Kestrel", ["[Microsoft.AspNetCore"]),
        ("MCP client", ["[ModelContextProtocol"]),
        ("Akka", ["[Akka"]),
        ("Hyperspace libp2p", ["[Hyperspace.Libp2p]"]),
        ("other Hyperspace code", ["[Hyperspace.", "[hyperspace]"]),
    ];

    /// <summary>The names of the categories, in display order.</summary>
    public static IReadOnlyList<string> Categories { get; } = [.. Rules.Select(rule => rule.Part), Other];

    /// <summary>Builds a profile from the output of <see cref="Perf.SampleAsync"/>.</summary>
    /// <exception cref="InvalidOperationException">No sample contains a Hyperspace method, which means that method names were not resolved.</exception>
    public static Profile Parse(string load, string script)
    {
        var samples = script.Split("\n\n", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(Categorize).ToList();
        var methods = samples.Select(sample => sample.OurMethod).OfType<string>().CountBy(method => method).ToList();
        if (methods.Count == 0)
        {
            throw new InvalidOperationException($"None of the {samples.Count} samples of '{load}' contains a Hyperspace method.");
        }

        var (method, maxSamples) = methods.MaxBy(counted => counted.Value);
        var percent = Categories.ToDictionary(part => part, part => 100.0 * samples.Count(sample => sample.Part == part) / samples.Count);
        return new Profile(load, samples.Count, percent, new MethodShare(method, 100.0 * maxSamples / samples.Count));
    }

    private static (string Part, string? OurMethod) Categorize(string sample)
    {
        if (sample.StartsWith(".NET Tiered", StringComparison.Ordinal))
        {
            return (Compiling, null);
        }

        foreach (var line in sample.Split('\n').Skip(1).Where(line => !line.Contains("[kernel", StringComparison.Ordinal)))
        {
            // Match only the declaring assembly and class, because return, parameter and generic types may come from other assemblies.
            var managed = ManagedFrame().Match(line);
            var frame = managed.Success ? managed.Groups["assembly"].Value + managed.Groups["class"].Value : line;
            if (Array.Find(Rules, rule => rule.Marks.Any(mark => frame.Contains(mark, StringComparison.Ordinal))).Part is { } part)
            {
                var isOurs = frame.StartsWith("[Hyperspace", StringComparison.OrdinalIgnoreCase);
                return (part, isOurs ? $"{managed.Groups["class"].Value}::{managed.Groups["method"].Value}" : null);
            }
        }

        return (Other, null);
    }

    [GeneratedRegex(@" (?<assembly>\[[\w.]+\]) (?<class>[^ \[:]+)(\[.*?\])?::(?<method>[^(]+)\(")]
    private static partial Regex ManagedFrame();
}

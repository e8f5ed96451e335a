using System.Text.RegularExpressions;

namespace Hyperspace.Benchmarks.Profiles;

/// <summary>A method of ours, and the share of the samples in which it is the innermost frame that tells a part.</summary>
internal sealed record MethodShare(string Method, double Percent);

/// <summary>
/// Samples by part. A sample counts for the innermost frame that tells one, so what collections, allocation and the kernel cost is with whoever asked for it.
/// </summary>
/// <param name="Load">What the peers did.</param>
/// <param name="Samples">How many there are.</param>
/// <param name="Percent">The share of each of <see cref="Parts"/>.</param>
/// <param name="Costliest">Of our own methods.</param>
internal sealed partial record Profile(string Load, int Samples, IReadOnlyDictionary<string, double> Percent, MethodShare Costliest)
{
    private const string Compiling = "compiling";
    private const string Other = "the rest of the runtime";

    // A managed frame has its assembly in brackets before its class; a native one its file in parentheses.
    private static readonly (string Part, string[] Marks)[] Rules =
    [
        ("threads that look for work, sleep and wake", ["LowLevelLifoSemaphore", "sched_yield", "futex", "pthread_cond"]),
        (Compiling, ["libclrjit"]),
        ("sockets and pipes", ["[System.Net.Sockets]", "epoll_wait", "__send", "__libc_send", "__libc_recv"]),
        ("syncs of the disk", ["fsync"]),
        ("SQLite", ["libe_sqlite3", "[SQLitePCLRaw", "[Microsoft.Data.Sqlite]", "__libc_pwrite", "__fcntl"]),
        ("signatures, hashes and ciphers", ["libsodium", "libsecp256k1", "libcrypto", "[NSec", "[NBitcoin", "[BouncyCastle", "[System.Security.Cryptography]"]),
        ("JSON and protobuf", ["[System.Text.Json]", "[Google.Protobuf]"]),
        ("Kestrel", ["[Microsoft.AspNetCore"]),
        ("the MCP client", ["[ModelContextProtocol"]),
        ("Akka", ["[Akka"]),
        ("our libp2p", ["[Hyperspace.Libp2p]"]),
        ("our other code", ["[Hyperspace.", "[hyperspace]"]),
    ];

    /// <summary>The names of the parts, in their order.</summary>
    public static IReadOnlyList<string> Parts { get; } = [.. Rules.Select(rule => rule.Part), Other];

    /// <summary>Counts what <see cref="Perf.SampleAsync"/> gave.</summary>
    /// <exception cref="InvalidOperationException">No frame is of ours: the methods have no names.</exception>
    public static Profile Of(string load, string script)
    {
        var samples = script.Split("\n\n", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(PartOf).ToList();
        var methods = samples.Select(sample => sample.OurMethod).OfType<string>().CountBy(method => method).ToList();
        if (methods.Count == 0)
        {
            throw new InvalidOperationException($"None of the {samples.Count} samples of '{load}' names a method of ours.");
        }

        var (method, most) = methods.MaxBy(counted => counted.Value);
        var percent = Parts.ToDictionary(part => part, part => 100.0 * samples.Count(sample => sample.Part == part) / samples.Count);
        return new Profile(load, samples.Count, percent, new MethodShare(method, 100.0 * most / samples.Count));
    }

    private static (string Part, string? OurMethod) PartOf(string sample)
    {
        if (sample.StartsWith(".NET Tiered", StringComparison.Ordinal))
        {
            return (Compiling, null);
        }

        foreach (var line in sample.Split('\n').Skip(1).Where(line => !line.Contains("[kernel", StringComparison.Ordinal)))
        {
            // Types of results, arguments and generics are of other assemblies.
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

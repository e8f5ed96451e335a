using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>
/// Identifies an agent's own tool by the names of its parameters, because unrelated agents give their tools the same name. A signature fits into the
/// definition hash of a <see cref="LessonTool"/>.
/// </summary>
public static class ToolSignature
{
    private const char Prefix = 'p';
    private const int NameBytes = 2;
    private const int MaxNames = 15;

    /// <summary>Returns a signature, which has a short hash of each name.</summary>
    public static string Create(IEnumerable<string> parameters)
    {
        var hashes = parameters.Select(name => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)), 0, NameBytes));
        return Prefix + string.Concat(hashes.Distinct().Order(StringComparer.Ordinal).Take(MaxNames));
    }

    /// <summary>
    /// Returns whether two tools of one name share fewer than half of their parameters. A tool that gains a parameter thus keeps its lessons. Returns false
    /// unless both arguments are signatures.
    /// </summary>
    public static bool AreUnrelated(string? first, string? second) =>
        first is [Prefix, ..] && second is [Prefix, ..] && 2 * Split(first).Intersect(Split(second)).Count() < Split(first).Union(Split(second)).Count();

    private static IEnumerable<string> Split(string signature) => signature[1..].Chunk(2 * NameBytes).Select(hash => new string(hash));
}

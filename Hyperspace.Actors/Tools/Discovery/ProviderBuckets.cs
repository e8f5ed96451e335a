using System.Security.Cryptography;
using System.Text;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Maps tags, names and query words to the DHT keys under which providers of public tools register. A term's bucket is the first byte of its hash. Many terms
/// share each of the 256 buckets, so a lookup does not identify the term. The searching peer filters the results locally.
/// </summary>
internal static class ProviderBuckets
{
    /// <summary>The bucket that contains every provider of a public tool. It finds tools that match only by their description.</summary>
    public const string All = "all";

    /// <summary>Returns the bucket of a lowercase term, as two hex digits.</summary>
    public static string ForTerm(string term) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(term)).AsSpan(0, 1));

    /// <summary>
    /// Returns the buckets in which a provider registers. Each tool contributes its tags and its full name. An MCP tool also contributes its name without the
    /// server prefix.
    /// </summary>
    public static IReadOnlyList<string> ForTools(IEnumerable<ToolDefinition> tools) =>
        [
            .. tools
                .SelectMany(tool =>
                    tool.Capabilities.Append(tool.Name)
                        .Append(tool.Name[(tool.Name.LastIndexOf('.') + 1)..])
                        .Select(t => ForTerm(t.ToLowerInvariant()))
                        .Prepend(All)
                )
                .Distinct(StringComparer.Ordinal),
        ];

    /// <summary>Returns the DHT key of a bucket, which is a SHA-256 multihash.</summary>
    public static byte[] GetKey(string bucket) => [0x12, 0x20, .. SHA256.HashData(Encoding.UTF8.GetBytes("hyperspace/tools/" + bucket))];
}

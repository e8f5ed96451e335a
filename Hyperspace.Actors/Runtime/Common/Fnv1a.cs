using System.Text;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>The 32-bit FNV-1a hash, which is stable across peers and versions.</summary>
internal static class Fnv1a
{
    private const uint Basis = 2166136261;
    private const uint Prime = 16777619;

    /// <summary>Computes the hash of a string's UTF-8 bytes.</summary>
    public static uint Hash(string text)
    {
        var hash = Basis;
        foreach (var b in Encoding.UTF8.GetBytes(text))
        {
            hash = unchecked((hash ^ b) * Prime);
        }

        return hash;
    }
}

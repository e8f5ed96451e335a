using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Creates and reads the display names and addresses of members.</summary>
internal static class MemberProfiles
{
    /// <summary>The slot of the circle record that holds a member's profile.</summary>
    public const string Slot = "profile";

    /// <summary>The revision of the circle protocol that this version implements.</summary>
    public const uint LogRules = 2;

    private const int MaxVersionLength = 48;

    // Cyrillic and Greek letters, and other characters, with the Latin letters that they resemble.
    private const string Lookalikes = "авсԁеһніјкморѕтхуαβεικμορτχ01i";
    private const string Latin = "abcdehhljkmopstxyabelkmoptxoll";

    /// <summary>Creates a profile within the size limits. Addresses that do not fit are omitted.</summary>
    public static MemberProfile Create(string displayName, IEnumerable<Multiaddr> addresses, string version, uint logRules = LogRules)
    {
        var profile = new MemberProfile
        {
            DisplayName = CleanName(displayName),
            Version = string.Concat(version.Where(c => c is > ' ' and <= '~').Take(MaxVersionLength)),
            LogRules = Math.Min(logRules, LogRules),
        };
        var total = 0;
        foreach (var address in addresses)
        {
            total += address.Bytes.Length + 2;
            if (total > CircleLimits.MaxAddressBytes)
            {
                break;
            }

            profile.Addresses.Add(ByteString.CopyFrom(address.Bytes.Span));
        }

        return profile;
    }

    /// <summary>Returns a copy of an untrusted profile that is within the limits and safe to print.</summary>
    public static MemberProfile Clean(MemberProfile? profile) =>
        Create(profile?.DisplayName ?? "", ParseAddresses(profile?.Addresses ?? []), profile?.Version ?? "", profile?.LogRules ?? 0);

    /// <summary>Returns a form of a name that is equal for names that differ only in case, spaces or common lookalike letters.</summary>
    public static string GetSkeleton(string name) => string.Concat(name.ToLowerInvariant().Where(c => c != ' ').Select(ToLatin));

    /// <summary>Parses binary multiaddrs, skipping those that this version does not support.</summary>
    public static IEnumerable<Multiaddr> ParseAddresses(IEnumerable<ByteString> addresses) => addresses.Select(ParseAddress).OfType<Multiaddr>();

    private static Multiaddr? ParseAddress(ByteString bytes)
    {
        try
        {
            return Multiaddr.FromBytes(bytes.Span);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private static char ToLatin(char c)
    {
        var index = Lookalikes.IndexOf(c, StringComparison.Ordinal);
        return index >= 0 ? Latin[index] : c;
    }

    private static string CleanName(string name) => string.Concat(name.Where(IsNameCharacter).Take(CircleLimits.MaxDisplayNameLength)).Trim();

    // The Hangul fillers are letters, but invisible.
    private static bool IsNameCharacter(char c)
    {
        var isFiller = c is '\u115f' or '\u1160' or '\u3164' or '\uffa0';
        return (char.IsLetterOrDigit(c) && !isFiller) || c is ' ' or '-' or '_' or '.' or '\'' or '@';
    }
}

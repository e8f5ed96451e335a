using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>Creates and reads the display names and addresses of members.</summary>
internal static class MemberProfiles
{
    /// <summary>The slot of the circle record that holds a member's profile.</summary>
    public const string Slot = "profile";

    private const int MaxVersionLength = 48;

    // Cyrillic and Greek letters, and other characters, with the Latin letters that they resemble.
    private const string Lookalikes = "авсԁеһніјкморѕтхуαβεικμορτχ01i";
    private const string Latin = "abcdehhljkmopstxyabelkmoptxoll";

    /// <summary>Creates a profile within the size limits. Addresses that do not fit are omitted.</summary>
    public static MemberProfile Create(string displayName, IEnumerable<Multiaddr> addresses, string version)
    {
        var profile = new MemberProfile
        {
            DisplayName = CleanName(displayName),
            Version = string.Concat(version.Where(c => c is > ' ' and <= '~').Take(MaxVersionLength)),
        };
        var total = 0;
        profile.Addresses.AddRange(
            addresses.TakeWhile(address => (total += address.Bytes.Length + 2) <= CircleLimits.MaxAddressBytes).Select(a => ByteString.CopyFrom(a.Bytes.Span))
        );
        return profile;
    }

    /// <summary>Returns a copy of an untrusted profile that is within the limits and safe to print.</summary>
    public static MemberProfile Clean(MemberProfile? profile) =>
        Create(profile?.DisplayName ?? "", ParseAddresses(profile?.Addresses ?? []), profile?.Version ?? "");

    /// <summary>Returns a form of a name that is equal for names that differ only in case, spaces or common lookalike letters.</summary>
    public static string GetSkeleton(string name) =>
        string.Concat(
            name.ToLowerInvariant().Where(c => c != ' ').Select(c => Lookalikes.IndexOf(c, StringComparison.Ordinal) is >= 0 and var i ? Latin[i] : c)
        );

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

    // The Hangul fillers are letters, but invisible.
    private static string CleanName(string name) =>
        string.Concat(
                name.Where(c =>
                        (char.IsLetterOrDigit(c) && c is not ('\u115f' or '\u1160' or '\u3164' or '\uffa0')) || c is ' ' or '-' or '_' or '.' or '\'' or '@'
                    )
                    .Take(CircleLimits.MaxDisplayNameLength)
            )
            .Trim();
}

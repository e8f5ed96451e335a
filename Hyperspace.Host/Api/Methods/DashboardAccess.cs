using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Host.Api.Methods;

/// <summary>What a browser gets for a code.</summary>
/// <param name="Cookie">For the browser; scripts can't read it.</param>
/// <param name="PageKey">For the page. Browsers send a cookie to every port of a host: it opens nothing without this key, which only this origin has.</param>
/// <param name="End">Until when both work.</param>
internal sealed record DashboardSession(string Cookie, string PageKey, DateTimeOffset End);

/// <summary>
/// Lets browsers in: a code works once and soon, and brings a session of some hours. Sessions are signed and kept nowhere, and end
/// with the secret. Safe for concurrent use.
/// </summary>
/// <param name="secret">What sessions are signed with.</param>
/// <param name="time">The clock.</param>
/// <param name="random">Gives so many random bytes.</param>
internal sealed class DashboardAccess(byte[] secret, TimeProvider time, Func<int, byte[]> random)
{
    /// <summary>Length of what codes and signatures are made of.</summary>
    public const int SecretBytes = 32;
    private readonly Lock _gate = new();
    private readonly List<(string Code, DateTimeOffset End)> _codes = [];

    /// <summary>A new code, and until when it works.</summary>
    public (string Code, DateTimeOffset End) NewCode()
    {
        var made = (Code: Convert.ToHexStringLower(random(SecretBytes)), End: time.GetUtcNow() + DashboardLimits.CodeLifetime);
        lock (_gate)
        {
            if (_codes.Count == DashboardLimits.Codes)
            {
                _codes.RemoveAt(0);
            }

            _codes.Add(made);
        }

        return made;
    }

    /// <summary>Exchanges a code for a session; null when it is none, was used, or is too old.</summary>
    public DashboardSession? Enter(string code)
    {
        var now = time.GetUtcNow();
        lock (_gate)
        {
            _codes.RemoveAll(c => c.End <= now);
            if (_codes.RemoveAll(c => AreEqual(c.Code, code)) == 0)
            {
                return null;
            }
        }

        var end = now + DashboardLimits.SessionLifetime;
        var name = string.Create(CultureInfo.InvariantCulture, $"{end.ToUnixTimeSeconds()}.{Convert.ToHexStringLower(random(16))}");
        return new DashboardSession($"{name}.{Sign("session", name)}", Sign("page", name), end);
    }

    /// <summary>Until when a cookie's session lasts; null when it has ended or never was.</summary>
    public DateTimeOffset? EndOf(string? cookie) =>
        NameOf(cookie) is { } name
        && long.TryParse(name[..name.IndexOf('.', StringComparison.Ordinal)], NumberStyles.None, CultureInfo.InvariantCulture, out var seconds)
        && DateTimeOffset.FromUnixTimeSeconds(seconds) is var end
        && end > time.GetUtcNow()
            ? end
            : null;

    /// <summary>Whether a page that shows this key belongs to the cookie's session, which has not ended.</summary>
    public bool Opens(string? cookie, string pageKey) => EndOf(cookie) is not null && AreEqual(Sign("page", NameOf(cookie)!), pageKey);

    private string? NameOf(string? cookie) =>
        cookie?.Split('.') is [var end, var unique, var signature] && AreEqual(Sign("session", $"{end}.{unique}"), signature) ? $"{end}.{unique}" : null;

    private string Sign(string purpose, string name) => Convert.ToHexStringLower(HMACSHA256.HashData(secret, Encoding.UTF8.GetBytes($"{purpose}:{name}")));

    private static bool AreEqual(string one, string other) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(one), Encoding.UTF8.GetBytes(other));
}

using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Host.Api.Methods;

/// <summary>The dashboard session that a browser receives in exchange for a login code.</summary>
/// <param name="Cookie">The session cookie's value. Scripts cannot read it.</param>
/// <param name="PageKey">
/// A secret that the page sends together with the cookie. Browsers send cookies to every port of a host, so the cookie alone grants no API access. Only the
/// dashboard's origin has this key.
/// </param>
/// <param name="ExpiresAt">The time when the cookie and the page key expire.</param>
internal sealed record DashboardSession(string Cookie, string PageKey, DateTimeOffset ExpiresAt);

/// <summary>
/// Authenticates browsers for the dashboard. A browser exchanges a short-lived, single-use login code for a session that lasts several hours. Sessions are not
/// stored. Instead, each session's cookie is signed, so all sessions become invalid when the signing key changes. This type is thread-safe.
/// </summary>
/// <param name="secret">The key that signs sessions.</param>
/// <param name="time">The clock.</param>
/// <param name="random">Returns the requested number of random bytes.</param>
internal sealed class DashboardAuthenticator(byte[] secret, TimeProvider time, Func<int, byte[]> random)
{
    /// <summary>The length of login codes and of the signing key, in bytes.</summary>
    public const int SecretBytes = 32;
    private readonly Lock _gate = new();
    private readonly List<(string Code, DateTimeOffset End)> _codes = [];

    /// <summary>Creates a login code and returns it with its expiry time.</summary>
    public (string Code, DateTimeOffset End) CreateCode()
    {
        var created = (Code: Convert.ToHexStringLower(random(SecretBytes)), End: time.GetUtcNow() + DashboardLimits.CodeLifetime);
        lock (_gate)
        {
            if (_codes.Count == DashboardLimits.MaxCodes)
            {
                _codes.RemoveAt(0);
            }

            _codes.Add(created);
        }

        return created;
    }

    /// <summary>Exchanges a login code for a session. Returns null if the code is unknown, already used or expired.</summary>
    public DashboardSession? RedeemCode(string code)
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

    /// <summary>Returns the time at which the session in a cookie expires, or null if the cookie is invalid or has expired.</summary>
    public DateTimeOffset? GetExpiry(string? cookie) =>
        GetVerifiedSessionName(cookie) is { } name
        && long.TryParse(name[..name.IndexOf('.', StringComparison.Ordinal)], NumberStyles.None, CultureInfo.InvariantCulture, out var seconds)
        && DateTimeOffset.FromUnixTimeSeconds(seconds) is var end
        && end > time.GetUtcNow()
            ? end
            : null;

    /// <summary>
    /// Returns whether a cookie holds an unexpired dashboard session and the given page key belongs to that session. The page key is a secret that only the
    /// dashboard page knows. It is required in addition to the cookie.
    /// </summary>
    public bool IsValidPageKey(string? cookie, string pageKey) =>
        GetExpiry(cookie) is not null && AreEqual(Sign("page", GetVerifiedSessionName(cookie)!), pageKey);

    private string? GetVerifiedSessionName(string? cookie) =>
        cookie?.Split('.') is [var end, var unique, var signature] && AreEqual(Sign("session", $"{end}.{unique}"), signature) ? $"{end}.{unique}" : null;

    private string Sign(string purpose, string name) => Convert.ToHexStringLower(HMACSHA256.HashData(secret, Encoding.UTF8.GetBytes($"{purpose}:{name}")));

    private static bool AreEqual(string one, string other) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(one), Encoding.UTF8.GetBytes(other));
}

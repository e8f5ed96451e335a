using Hyperspace.Host.Api.Methods;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Dashboard;

public class DashboardAuthenticatorTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly DashboardAuthenticator _access;
    private byte _last;

    public DashboardAuthenticatorTests() => _access = With(1);

    [Fact]
    public void Code_is_single_use_and_expires_after_two_minutes()
    {
        var (first, end) = _access.CreateCode();
        Assert.Equal(_time.GetUtcNow() + DashboardLimits.CodeLifetime, end);
        Assert.Null(_access.RedeemCode(first[1..]));
        Assert.NotNull(_access.RedeemCode(first));
        Assert.Null(_access.RedeemCode(first));

        var (late, _) = _access.CreateCode();
        _time.Advance(DashboardLimits.CodeLifetime);
        Assert.Null(_access.RedeemCode(late));
    }

    [Fact]
    public void Oldest_code_is_evicted_when_the_limit_is_exceeded()
    {
        var codes = Enumerable.Range(0, DashboardLimits.MaxCodes + 1).Select(_ => _access.CreateCode().Code).ToList();
        Assert.Null(_access.RedeemCode(codes[0]));
        Assert.All(codes.Skip(1), code => Assert.NotNull(_access.RedeemCode(code)));
    }

    [Fact]
    public void Session_is_invalid_after_its_lifetime_or_with_a_different_secret()
    {
        var session = _access.RedeemCode(_access.CreateCode().Code)!;
        Assert.True(With(1).IsValidPageKey(session.Cookie, session.PageKey));
        Assert.False(With(2).IsValidPageKey(session.Cookie, session.PageKey));
        _time.Advance(DashboardLimits.SessionLifetime);
        Assert.Null(_access.GetExpiry(session.Cookie));
        Assert.False(_access.IsValidPageKey(session.Cookie, session.PageKey));
    }

    [Fact]
    public void Cookie_requires_its_own_page_key_and_cannot_be_tampered_with()
    {
        var (mine, other) = (_access.RedeemCode(_access.CreateCode().Code)!, _access.RedeemCode(_access.CreateCode().Code)!);
        Assert.False(_access.IsValidPageKey(mine.Cookie, other.PageKey));
        Assert.False(_access.IsValidPageKey(mine.Cookie, ""));
        Assert.Null(_access.GetExpiry("9" + mine.Cookie));
        Assert.Null(_access.GetExpiry("a.b.c"));
        Assert.Null(_access.GetExpiry(""));
        Assert.Null(_access.GetExpiry(null));
    }

    private DashboardAuthenticator With(byte secret) => new([secret], _time, count => [.. Enumerable.Repeat(++_last, count)]);
}

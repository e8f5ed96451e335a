using Hyperspace.Host.Api.Methods;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Dashboard;

public class DashboardAccessTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly DashboardAccess _access;
    private byte _last;

    public DashboardAccessTests() => _access = With(1);

    [Fact]
    public void Code_is_single_use_and_expires_after_two_minutes()
    {
        var (first, end) = _access.NewCode();
        Assert.Equal(_time.GetUtcNow() + DashboardLimits.CodeLifetime, end);
        Assert.Null(_access.Enter(first[1..]));
        Assert.NotNull(_access.Enter(first));
        Assert.Null(_access.Enter(first));

        var (late, _) = _access.NewCode();
        _time.Advance(DashboardLimits.CodeLifetime);
        Assert.Null(_access.Enter(late));
    }

    [Fact]
    public void Oldest_code_is_evicted_when_the_limit_is_exceeded()
    {
        var codes = Enumerable.Range(0, DashboardLimits.Codes + 1).Select(_ => _access.NewCode().Code).ToList();
        Assert.Null(_access.Enter(codes[0]));
        Assert.All(codes.Skip(1), code => Assert.NotNull(_access.Enter(code)));
    }

    [Fact]
    public void Session_is_invalid_after_its_lifetime_or_with_a_different_secret()
    {
        var session = _access.Enter(_access.NewCode().Code)!;
        Assert.True(With(1).Opens(session.Cookie, session.PageKey));
        Assert.False(With(2).Opens(session.Cookie, session.PageKey));
        _time.Advance(DashboardLimits.SessionLifetime);
        Assert.Null(_access.EndOf(session.Cookie));
        Assert.False(_access.Opens(session.Cookie, session.PageKey));
    }

    [Fact]
    public void Cookie_requires_its_own_page_key_and_cannot_be_tampered_with()
    {
        var (mine, other) = (_access.Enter(_access.NewCode().Code)!, _access.Enter(_access.NewCode().Code)!);
        Assert.False(_access.Opens(mine.Cookie, other.PageKey));
        Assert.False(_access.Opens(mine.Cookie, ""));
        Assert.Null(_access.EndOf("9" + mine.Cookie));
        Assert.Null(_access.EndOf("a.b.c"));
        Assert.Null(_access.EndOf(""));
        Assert.Null(_access.EndOf(null));
    }

    private DashboardAccess With(byte secret) => new([secret], _time, count => [.. Enumerable.Repeat(++_last, count)]);
}

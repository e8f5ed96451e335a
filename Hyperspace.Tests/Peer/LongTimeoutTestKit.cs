using Akka.Configuration;
using Akka.TestKit.Xunit2;

namespace Hyperspace.Tests;

/// <summary>An Akka test kit that uses the same timeout as the other tests, so that expectations do not time out on a busy machine.</summary>
public abstract class LongTimeoutTestKit : TestKit
{
    private static readonly string Timeouts =
        $"akka.test {{ single-expect-default = {HangGuard.Seconds}s, default-timeout = {HangGuard.Seconds}s, filter-leeway = {HangGuard.Seconds}s }}";

    /// <param name="settings">Additional actor system settings, in HOCON.</param>
    protected LongTimeoutTestKit(string settings = "")
        : base(ConfigurationFactory.ParseString($"{Timeouts}\n{settings}")) { }
}

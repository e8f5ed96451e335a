using System.Text.RegularExpressions;

namespace Hyperspace.Tests;

/// <summary>Rejects assertions on real elapsed time, which fail on a busy machine.</summary>
public sealed partial class WallClockTests
{
    [Fact]
    public void Tests_do_not_assert_on_stopwatch_time()
    {
        var found =
            from file in Directory.EnumerateFiles(Repository.PathOf("Hyperspace.Tests"), "*Tests.cs", SearchOption.AllDirectories)
            from match in ElapsedTimeAssertion().Matches(File.ReadAllText(file))
            select $"{Path.GetFileName(file)}: {match.Value}";
        Assert.True(!found.Any(), $"Use fake time, or set the product's timeout to HangGuard.Never and wait for the event:\n{string.Join('\n', found)}");
    }

    [GeneratedRegex(@"Assert\.\w+\([^;]*?(\.Elapsed(Milliseconds|Ticks)?\b|Stopwatch\.GetElapsedTime)")]
    private static partial Regex ElapsedTimeAssertion();
}

using Hyperspace.Libp2p;

namespace Hyperspace.Tests.Libp2p;

public class ExponentialBackoffTests
{
    private static readonly TimeSpan Initial = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan Max = TimeSpan.FromMilliseconds(1500);

    [Theory]
    [InlineData(-1, 250)]
    [InlineData(0, 250)]
    [InlineData(2, 1000)]
    [InlineData(3, 1500)]
    [InlineData(64, 1500)]
    [InlineData(int.MaxValue, 1500)]
    public void Delay_of_each_attempt_doubles_up_to_the_maximum(int attempt, int milliseconds) =>
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), ExponentialBackoff.GetDelay(Initial, attempt, Max));

    [Fact]
    public void Delay_without_a_maximum_does_not_overflow() => Assert.Equal(TimeSpan.MaxValue, ExponentialBackoff.GetDelay(Initial, 100));

    [Theory]
    [InlineData(0, 250)]
    [InlineData(250, 500)]
    [InlineData(1000, 1500)]
    [InlineData(4000, 1500)]
    public void Next_delay_starts_at_the_initial_one_and_doubles_up_to_the_maximum(int previous, int next) =>
        Assert.Equal(TimeSpan.FromMilliseconds(next), ExponentialBackoff.GetNext(TimeSpan.FromMilliseconds(previous), Max, Initial));
}

using Hyperspace.Actors.Recursive.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Engine;

public class RecordMapperTests
{
    private readonly RecordMapper _mapper = new();

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("text")]
    public void Optional_field_tells_null_from_empty(string? output)
    {
        var step = new Step(null, output, Amount.MicroUsdc(7), DateTimeOffset.UnixEpoch);
        var message = _mapper.Write(step, new StepEndedV1());
        Assert.Equal((output is not null, 7UL, "USDC", step.At.UtcTicks), (message.HasOutput, message.CostMicro, message.Currency, message.AtTicks));
        Assert.Equal(step, _mapper.Read<Step>(message));
    }

    [Fact]
    public void Property_without_a_field_of_its_own_is_an_error()
    {
        Assert.Contains("Step.Output", Assert.Throws<MissingFieldException>(() => _mapper.Read<Step>(new StepStartedV1())).Message, StringComparison.Ordinal);
        Assert.Throws<MissingFieldException>(() => _mapper.Read<Ambiguous>(new StepEndedV1()));
    }

    private sealed record Step(string? StepId, string? Output, Amount Cost, DateTimeOffset At);

    private sealed record Ambiguous(Amount Cost, Currency Currency);
}

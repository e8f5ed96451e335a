using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Tests.Learning;

public class ModelFaultTests
{
    [Theory]
    [InlineData(402, "budget_exceeded", "The agent's token")]
    [InlineData(402, "tool_failed", "The model's request failed")]
    [InlineData(413, "too_large", "The model refused")]
    [InlineData(502, "context_length_exceeded", "The model refused")]
    public void Failure_is_classified_by_its_status_and_code(int status, string code, string expected)
    {
        var end = new ReflectionCommands.End("id", null, null)
        {
            Scope = ProjectScope.Unrestricted,
            Error = "The token has no credit.",
            Status = status,
            Code = code,
        };

        Assert.StartsWith(expected, ModelFault.Find(end, 100, 100)!.Result, StringComparison.Ordinal);
    }
}

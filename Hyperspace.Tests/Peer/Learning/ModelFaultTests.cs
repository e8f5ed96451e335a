using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Tests.Learning;

public class ModelFaultTests
{
    [Theory]
    [InlineData(402, "budget_exceeded", "No credit.", "The agent's token")]
    [InlineData(402, "tool_failed", "No credit.", "The model's account")]
    [InlineData(413, "too_large", "No credit.", "The prompt is too large")]
    [InlineData(502, "context_length_exceeded", "No credit.", "The prompt is too large")]
    [InlineData(null, null, "Error code: 400 - Your credit balance is too low, key-123", "The model's account")]
    [InlineData(null, null, "HTTP 401 (key-123)", "The model's account")]
    [InlineData(null, null, "Connection refused, key-123", "The model's request failed")]
    public void Adapters_error_is_classified_and_not_quoted(int? status, string? code, string error, string expected)
    {
        var end = new ReflectionCommands.End("id", null, null)
        {
            Scope = ProjectScope.Unrestricted,
            Error = error,
            Status = status,
            Code = code,
        };

        var result = ModelFault.Find(end, "A prompt.", 100, 100)!.Result;

        Assert.StartsWith(expected, result, StringComparison.Ordinal);
        Assert.DoesNotContain("key-123", result, StringComparison.Ordinal);
    }
}

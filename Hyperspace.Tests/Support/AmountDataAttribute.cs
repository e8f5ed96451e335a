using System.Globalization;
using System.Reflection;
using Xunit.Sdk;

namespace Hyperspace.Tests;

/// <summary>
/// Inline data for a theory that takes amounts. An attribute cannot hold a decimal, and .NET converts the double 0.01 to 0.0100000000000000002081668171.
/// </summary>
[AttributeUsage(AttributeTargets.Method, AllowMultiple = true)]
internal sealed class AmountDataAttribute(params object?[] values) : DataAttribute
{
    public override IEnumerable<object?[]> GetData(MethodInfo testMethod) =>
        [
            [.. values.Select(value => value is double amount ? decimal.Parse($"{amount}", CultureInfo.InvariantCulture) : value)],
        ];
}

using System.CommandLine;
using System.Globalization;
using System.Linq.Expressions;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Connects an argument or option to a member of a request record.</summary>
/// <param name="Symbol">The argument or option.</param>
/// <param name="Property">The member, which can belong to a nested record.</param>
/// <param name="Help">The help, or null to use the member's documentation.</param>
/// <param name="Parse">Converts a word to the member's JSON, if the command line has another syntax than the API.</param>
/// <param name="Initial">The command's own default for the member.</param>
internal sealed record MemberBinding(Symbol Symbol, PropertyInfo Property, string? Help, Func<string, JsonNode?>? Parse, string? Initial)
{
    /// <summary>The member's metadata. It is read on first use, so that a command does not pay for its siblings.</summary>
    public ApiMember Member =>
        field ??= ApiRecord.For(Property.DeclaringType!).Members.Single(m => m.Name.Equals(Property.Name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Returns the property that an expression such as <c>r => r.Limit</c> selects.</summary>
    public static PropertyInfo GetProperty(LambdaExpression selector)
    {
        var access = selector.Body is UnaryExpression boxed ? boxed.Operand : selector.Body;
        return (PropertyInfo)((MemberExpression)access).Member;
    }

    /// <summary>Returns the help without the default. It can contain the API's names.</summary>
    public string Describe()
    {
        var text = Help ?? Regex.Replace(Member.Description, "^Whether to (.)", match => match.Groups[1].Value.ToUpperInvariant());
        if (Parse is null && Member.Range is { Maximum: not int.MaxValue } limits)
        {
            text += $" Range: {limits.Minimum} to {limits.Maximum}.";
        }

        return Symbol is Option<string[]> ? $"{text} Can be repeated." : text;
    }

    /// <summary>Returns the member's value, validated by the API's own rules.</summary>
    /// <exception cref="JsonRpcException">The value is invalid. The message names the argument or option.</exception>
    public object? Read(ParseResult parsed)
    {
        string[] words = [.. parsed.GetResult(Symbol)?.Tokens.Select(token => token.Value) ?? []];
        var json = Symbol switch
        {
            Option<bool> flag => parsed.GetValue(flag),
            _ when words.Length == 0 => Initial is null ? null : ToJson(Initial),
            _ when Member.Type == typeof(IReadOnlyDictionary<string, string>) => JsonSerializer.SerializeToNode(Values.Pairs(words, Symbol.Name)),
            _ when Member.Type.IsInterface => new JsonArray([.. words.Select(ToJson)]),
            _ => ToJson(words[0]),
        };
        return json is null ? Member.Default : RequestReader.ReadValue(Member, Member.Type, Values.ToElement(json), Symbol.Name);
    }

    private static bool TryParseFinite(string word, out double number) =>
        double.TryParse(word, NumberStyles.Float, CultureInfo.InvariantCulture, out number) && double.IsFinite(number);

    private JsonNode? ToJson(string word)
    {
        if (Parse is null)
        {
            var isNumeric = Member.Type == typeof(int) || Member.Type == typeof(double);
            return isNumeric && TryParseFinite(word, out var number) ? number : word;
        }

        try
        {
            return Parse(word);
        }
        catch (CommandException e)
        {
            throw CommandException.Usage($"{Symbol.Name}: {e.Message}");
        }
    }
}

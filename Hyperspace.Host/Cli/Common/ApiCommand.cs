using System.CommandLine;
using System.ComponentModel.DataAnnotations;
using System.Linq.Expressions;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>A command whose arguments and options are members of an API request. The request record supplies their types, defaults, limits and help.</summary>
internal abstract class ApiCommand(Type request, string name, string description) : Command(name, description)
{
    /// <summary>The type of the request record.</summary>
    public Type Request { get; } = request;

    /// <summary>The members that the command line can set.</summary>
    public List<MemberBinding> Bindings { get; } = [];

    /// <summary>Adds an argument or option. Without a label, <c>SessionId</c> becomes <c>SESSION</c> or <c>--session</c>.</summary>
    protected void Bind(
        PropertyInfo property,
        bool isOption,
        string? label = null,
        string? help = null,
        Func<string, JsonNode?>? parse = null,
        string? initial = null
    )
    {
        var parameter = property.DeclaringType!.GetConstructors()[0].GetParameters().Single(p => p.Name == property.Name);
        var isList = property.PropertyType.IsInterface;
        var singular = isList ? property.Name.TrimEnd('s') : property.Name;
        var word = JsonNamingPolicy.KebabCaseLower.ConvertName(property.Name is [_, .., 'I', 'd'] ? property.Name[..^2] : singular);
        var choices = parameter.GetCustomAttribute<AllowedValuesAttribute>()?.Values.OfType<string>().ToArray() ?? [];
        if (isOption)
        {
            label ??= $"--{word}";
            Option option = property.PropertyType switch
            {
                { IsInterface: true } => new Option<string[]>(label),
                var type when type == typeof(bool) => new Option<bool>(label),
                _ => new Option<string>(label).AcceptOnlyFromAmong(choices),
            };
            Add(option);
            Bindings.Add(new(option, property, help, parse, initial));
            return;
        }

        label ??= word.ToUpperInvariant();
        Argument argument = isList ? new Argument<string[]>(label) : new Argument<string>(label).AcceptOnlyFromAmong(choices);
        var single = parameter.HasDefaultValue ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne;
        argument.Arity = isList ? ArgumentArity.OneOrMore : single;
        if (!parameter.HasDefaultValue)
        {
            foreach (var earlier in Arguments)
            {
                earlier.Arity = ArgumentArity.ExactlyOne;
            }
        }

        Add(argument);
        Bindings.Add(new(argument, property, help, parse, initial));
    }

    /// <summary>Creates a record from the command line. A member named <c>Folder</c> without an option is the working directory.</summary>
    protected object Read(Type type, ParseResult parsed)
    {
        var record = ApiRecord.For(type);
        return record.Create([.. record.Members.Select(member => Read(member, parsed))]);
    }

    private object? Read(ApiMember member, ParseResult parsed)
    {
        if (Bindings.Find(binding => binding.Member == member) is { } bound)
        {
            return bound.Read(parsed);
        }

        if (Bindings.Exists(binding => binding.Property.DeclaringType == member.Type))
        {
            return Read(member.Type, parsed);
        }

        return member.Name == "folder" ? Terminal.Folder : member.Default;
    }
}

/// <inheritdoc/>
internal sealed class ApiCommand<T>(string name, string description) : ApiCommand(typeof(T), name, description), IApiCommand<T>
{
    /// <summary>Adds an argument for a member. See <see cref="MemberBinding"/> for the parameters.</summary>
    public ApiCommand<T> Argument(Expression<Func<T, object?>> member, string? label = null, string? help = null, Func<string, JsonNode?>? parse = null)
    {
        Bind(MemberBinding.GetProperty(member), isOption: false, label, help, parse);
        return this;
    }

    /// <summary>Adds an option for a member. See <see cref="MemberBinding"/> for the parameters.</summary>
    public ApiCommand<T> Option(
        Expression<Func<T, object?>> member,
        string? label = null,
        string? help = null,
        Func<string, JsonNode?>? parse = null,
        string? initial = null
    )
    {
        Bind(MemberBinding.GetProperty(member), isOption: true, label, help, parse, initial);
        return this;
    }

    /// <summary>Adds an option for each member, with the member's own name and help.</summary>
    public ApiCommand<T> With(params Expression<Func<T, object?>>[] members)
    {
        foreach (var member in members)
        {
            Option(member);
        }

        return this;
    }

    /// <summary>Sets the handler. Unless the command declares its arguments, they are the request's required members that have no option.</summary>
    public Command Runs(Func<CommandContext, T, Task> handler)
    {
        if (Arguments.Count == 0)
        {
            BindRequiredParameters();
        }

        return this.Runs(cli => handler(cli, (T)Read(Request, cli.Parsed)));
    }

    private void BindRequiredParameters()
    {
        foreach (var parameter in Request.GetConstructors()[0].GetParameters())
        {
            if (!parameter.HasDefaultValue && !Bindings.Exists(binding => binding.Property.Name == parameter.Name))
            {
                Bind(Request.GetProperty(parameter.Name!)!, isOption: false);
            }
        }
    }
}

/// <summary>Lets the compiler infer a command's result type from its request type.</summary>
internal interface IApiCommand<out T>
{
    Command Runs(Func<CommandContext, T, Task> handler);
}

/// <summary>Sets handlers that send the request as given and print its result. See <see cref="CommandContext"/>.</summary>
internal static class ApiCommandExtensions
{
    public static Command Shows<T>(this IApiCommand<IRequest<T>> command, Func<T, string> format) => command.Runs((cli, r) => cli.ShowAsync(r, format));

    public static Command Shows<T>(this IApiCommand<IRequest<T>> command, Action<T> print, Func<T, bool>? hasFailed = null) =>
        command.Runs((cli, r) => cli.ShowAsync(r, print, hasFailed));

    public static Command ShowsTable<T>(this IApiCommand<IRequest<IReadOnlyList<T>>> command, Table<T> table) => command.Shows(table.Print);
}

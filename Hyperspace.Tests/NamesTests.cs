using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Google.Protobuf.Reflection;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests;

/// <summary>Names that a reader, or a caller, could take for each other.</summary>
public partial class NamesTests
{
    private const BindingFlags Declared =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly;

    private static readonly Assembly[] Product =
    [
        typeof(Refusal).Assembly,
        typeof(PeerId).Assembly,
        typeof(PeerOptions).Assembly,
        typeof(PeerProcess).Assembly,
    ];

    [Fact]
    public void Ids_of_payers_payees_sessions_channels_and_tools_are_never_two_strings_side_by_side()
    {
        // Templates of log messages take texts; their order is in the template.
        var swappable =
            from type in Product.SelectMany(assembly => assembly.GetTypes())
            where !type.IsDefined(typeof(CompilerGeneratedAttribute), inherit: true)
            from method in type.GetConstructors(Declared).Cast<MethodBase>().Concat(type.GetMethods(Declared))
            where !method.Name.Contains('<', StringComparison.Ordinal) && !method.IsDefined(typeof(LoggerMessageAttribute))
            let parameters = method.GetParameters()
            from pair in parameters.Zip(parameters.Skip(1))
            where IsTextId(pair.First) && IsTextId(pair.Second)
            select $"{type.Name}.{method.Name}({pair.First.Name}, {pair.Second.Name})";
        Assert.Empty(swappable);
    }

    [Fact]
    public void Every_type_of_the_product_has_a_name_of_its_own()
    {
        // What protoc makes is named for the wire. A record of the API may be named as the message of Contracts that it shows.
        var api = typeof(HyperspaceClient).Assembly;
        var types = Product
            .Append(api)
            .SelectMany(assembly => assembly.GetTypes())
            .Where(type => type.Namespace?.StartsWith("Hyperspace.", StringComparison.Ordinal) == true)
            .ToList();
        var generated = types.Where(type => type.GetProperty("Descriptor")?.PropertyType == typeof(FileDescriptor)).Select(type => type.Namespace).ToHashSet();
        var shared =
            from type in types
            where !type.IsNested && !type.IsDefined(typeof(CompilerGeneratedAttribute)) && !generated.Contains(type.Namespace)
            group type by type.Name into named
            where
                named.Count() > 1
                && !(named.Count() == 2 && named.Any(type => type.Assembly == api) && named.Any(type => type.Assembly == typeof(Refusal).Assembly))
            select string.Join(", ", named.Select(type => type.FullName));
        Assert.Empty(shared);
    }

    private static bool IsTextId(ParameterInfo parameter) => parameter.ParameterType == typeof(string) && IdName().IsMatch(parameter.Name ?? "");

    [GeneratedRegex("^(payer|payee|provider|caller|session|channel|tool)(PeerId|Id|Key|Name)?$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex IdName();
}

using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using Mono.Cecil;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that no product code gets an unrestricted scope by omission.</summary>
[ThoroughClass]
public sealed class RequiredScopeTests
{
    [Fact]
    public void Code_that_creates_a_scoped_command_sets_its_scope_or_sends_it_through_the_api()
    {
        var types = typeof(ScopedCommand).Assembly.GetTypes();
        var commands = types.Where(type => type.IsSubclassOf(typeof(ScopedCommand))).Select(type => type.FullName!.Replace('+', '/')).ToHashSet();
        List<string> omissions = [];
        foreach (var assembly in ProductAssemblies.Peer)
        {
            using var module = ModuleDefinition.ReadModule(assembly.Location);
            omissions.AddRange(
                from type in module.Types
                let methods = GetMethods(type).ToList()
                where !methods.SelectMany(GetCalls).Any(IsApiRequest)
                from method in methods
                let created = GetCalls(method).Count(call => call.Name == ".ctor" && commands.Contains(call.DeclaringType.FullName))
                where created > GetCalls(method).Count(call => call is { Name: "set_Scope", DeclaringType.Name: nameof(ScopedCommand) })
                select $"{method.DeclaringType.FullName}.{method.Name}"
            );
        }

        Assert.True(omissions.Count == 0, $"Set Scope in:\n{string.Join('\n', omissions)}");
    }

    private static bool IsApiRequest(MethodReference call) =>
        call is { Name: nameof(PeerActors.AskAsync) or nameof(PeerActors.AskTasksAsync), DeclaringType.Name: nameof(PeerActors) };

    private static IEnumerable<MethodDefinition> GetMethods(TypeDefinition type) =>
        type.Methods.Where(method => method.HasBody).Concat(type.NestedTypes.SelectMany(GetMethods));

    private static IEnumerable<MethodReference> GetCalls(MethodDefinition method) =>
        method.Body.Instructions.Select(instruction => instruction.Operand).OfType<MethodReference>();
}

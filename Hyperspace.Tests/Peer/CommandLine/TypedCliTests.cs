using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Mono.Cecil;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Verifies that commands use the API only through its records.</summary>
public class TypedCliTests
{
    // These read other formats than the API's: other programs' files and protocols, practice tasks and chains.json.
    private static readonly string[] OtherFormats =
    [
        "Backups.ClusterBackup",
        "Mcp.",
        "Practice.PracticeTask",
        "Practice.CaseFile",
        "Practice.AnswerKinds",
        "Commands.ChainSetup",
        "Common.TaskFolder",
    ];

    private static readonly Type[] Requests = [.. typeof(NodeInfo).Assembly.GetTypes().Where(type => type.IsDefined(typeof(MethodAttribute)))];

    [Fact]
    public void Commands_name_no_method_and_no_result_member_by_string()
    {
        const string Prefix = "Hyperspace.Host.Cli.";
        var methods = Requests.Select(ApiClient.GetMethod).ToHashSet();
        using var module = ModuleDefinition.ReadModule(typeof(ApiClient).Assembly.Location);
        var untyped =
            from type in module.GetTypes()
            where type.FullName.StartsWith(Prefix, StringComparison.Ordinal)
            let readsOtherFormats = OtherFormats.Any(name => type.FullName.StartsWith(Prefix + name, StringComparison.Ordinal))
            from method in type.Methods
            where method.HasBody
            from instruction in method.Body.Instructions
            where
                instruction.Operand switch
                {
                    string text => methods.Contains(text),
                    MethodReference { Name: "CallAsync", DeclaringType.Name: nameof(ApiClient) } call => !call.IsGenericInstance,
                    MethodReference { Name: "get_Item" or "GetProperty", DeclaringType.Name: nameof(JsonNode) or nameof(JsonElement) } => !readsOtherFormats
                        && instruction.Previous.Operand is string,
                    _ => false,
                }
            select type.FullName;

        Assert.Empty(untyped.Distinct());
    }

    [Fact]
    public void Every_result_is_read_without_loss() => Assert.All(Requests, request =>
        {
            var type = request.GetInterface(typeof(IRequest<>).Name)!.GenericTypeArguments[0];
            var json = JsonSerializer.SerializeToElement(Sample(type).Deserialize(type, ApiJson.Options), ApiJson.Options);
            Assert.Equal(json.GetRawText(), JsonSerializer.Serialize(ResultReader.Read(json, type), ApiJson.Options));
        });

    private static JsonNode? Sample(Type type) =>
        type switch
        {
            { IsInterface: true, GenericTypeArguments: [var item] } => new JsonArray(Sample(item), Sample(item)),
            { IsInterface: true, GenericTypeArguments: [_, var value] } => new JsonObject { ["Key"] = Sample(value) },
            { GenericTypeArguments: [_, var record] } => Sample(record),
            _ when ApiRecord.IsRecordType(type) => new JsonObject(ApiRecord.For(type).Members.Select(m => KeyValuePair.Create(m.Name, Sample(m.Type)))),
            _ when type == typeof(string) || type == typeof(DateTimeOffset) => "2026-12-31T23:59:59.123Z",
            _ when type == typeof(byte[]) => "AQID",
            _ when type == typeof(bool) => true,
            _ when type == typeof(double) || type == typeof(decimal) => 0.000001,
            _ => 7,
        };
}

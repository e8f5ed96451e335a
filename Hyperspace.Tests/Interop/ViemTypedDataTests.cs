using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// Tests recursive and mutually recursive EIP-712 struct types. Both viem and this implementation sign finite values of these types; ethers rejects the types.
/// </summary>
public sealed class ViemTypedDataTests(ViemPartner viem) : IClassFixture<ViemPartner>, IDisposable
{
    private const int Rows = 200;
    private static readonly JsonSerializerOptions DeepJsonOptions = new() { MaxDepth = 1000 };
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-typed-");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    public async Task Wallet_verify_typed_accepts_viem_signatures_over_recursive_types()
    {
        var random = new Random(15);
        var rows = (JsonObject[])
            [
                Row(
                    """{"Node":[{"name":"v","type":"string"},{"name":"kids","type":"Node[]"}]}""",
                    "Node",
                    """{"v":"a","kids":[{"v":"b","kids":[]},{"v":"c","kids":[{"v":"d","kids":[]}]}]}"""
                ),
                Row("""{"Node":[{"name":"v","type":"string"},{"name":"kids","type":"Node[]"}]}""", "Node", Deep(100)),
                .. Enumerable.Range(0, Rows).Select(_ => new RandomStructTypes(random).Row()),
            ];
        var privateKey = Hex.Encode(Keccak256.Hash("cow"u8));
        var answer = await viem.AskAsync(
            new
            {
                operation = "typed",
                privateKey,
                rows = $"[{string.Join(',', rows.Select(row => row.ToJsonString(DeepJsonOptions)))}]",
            }
        );
        foreach (var (row, theirs) in rows.Zip(answer.GetProperty("rows").EnumerateArray()))
        {
            row["privateKey"] = privateKey;
            row["address"] = answer.GetProperty("address").GetString();
            row["digest"] = theirs.GetProperty("digest").GetString();
            row["signature"] = theirs.GetProperty("signature").GetString();
        }

        var tooDeep = Row("""{"Node":[{"name":"v","type":"string"},{"name":"kids","type":"Node[]"}]}""", "Node", Deep(200));
        var path = Path.Combine(_directory.FullName, "vectors.json");
        await File.WriteAllTextAsync(
            path,
            new JsonObject { ["vectors"] = new JsonArray(rows), ["mustReject"] = new JsonArray(tooDeep) }.ToJsonString(DeepJsonOptions)
        );
        var result = await Cli.RunAsync(null, "wallet", "verify-typed", "--file", path, "--json");
        Assert.Equal($$"""{"passed":{{rows.Length + 1}},"failed":0,"failures":[]}""" + "\n", result.Output);
    }

    private static JsonObject Row(string types, string primaryType, string message) =>
        new()
        {
            ["domain"] = new JsonObject { ["name"] = "d" },
            ["types"] = JsonNode.Parse(types),
            ["primaryType"] = primaryType,
            ["message"] = JsonNode.Parse(message, documentOptions: new JsonDocumentOptions { MaxDepth = 1000 }),
        };

    private static string Deep(int levels) =>
        string.Concat(Enumerable.Repeat("""{"v":"x","kids":[""", levels)) + string.Concat(Enumerable.Repeat("]}", levels));

    /// <summary>Generates random struct types that refer to each other, and a random finite value of the first type.</summary>
    private sealed class RandomStructTypes
    {
        private static readonly string[] Names = ["A", "B", "C"];
        private static readonly string[] Atoms = ["string", "bool", "uint8", "int64", "bytes", "bytes4"];
        private readonly Random _random;
        private readonly Dictionary<string, (string Name, string Type)[]> _types;

        public RandomStructTypes(Random random)
        {
            _random = random;
            _types = Names.ToDictionary(n => n, n => Enumerable.Range(0, random.Next(1, 5)).Select(i => ($"m{i}", TypeIn(n))).ToArray());
        }

        public JsonObject Row() =>
            ViemTypedDataTests.Row(
                JsonSerializer.Serialize(_types.ToDictionary(t => t.Key, t => t.Value.Select(f => new { name = f.Name, type = f.Type }))),
                "A",
                Struct("A", 4).ToJsonString()
            );

        // A non-array member may refer only to a later type. Otherwise no finite value would exist.
        private string TypeIn(string owner) =>
            _random.Next(5) switch
            {
                0 => Atoms[_random.Next(Atoms.Length)],
                1 => Names[^1] == owner ? "bool[2]" : Names[_random.Next(Array.IndexOf(Names, owner) + 1, Names.Length)],
                2 => Names[_random.Next(Names.Length)] + "[][]",
                _ => Names[_random.Next(Names.Length)] + "[]",
            };

        private JsonObject Struct(string name, int depth) => new(_types[name].Select(f => KeyValuePair.Create(f.Name, (JsonNode?)Value(f.Type, depth))));

        private JsonNode Value(string type, int depth) =>
            type switch
            {
                "string" => new string('é', _random.Next(3)),
                "bool" => _random.Next(2) == 0,
                "uint8" => _random.Next(256),
                "int64" => _random.Next(-1000, 1000),
                "bytes" => Hex.Encode(new byte[_random.Next(3)]),
                "bytes4" => "0x01020304",
                "bool[2]" => new JsonArray(true, false),
                _ when type.EndsWith("[]", StringComparison.Ordinal) => new JsonArray([
                    .. Enumerable.Range(0, depth <= 0 ? 0 : _random.Next(3)).Select(_ => Value(type[..^2], depth - 1)),
                ]),
                _ => Struct(type, depth - 1),
            };
    }
}

using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Mono.Cecil;
using Mono.Cecil.Cil;

namespace Hyperspace.Tests;

/// <summary>Enforces the dependency rules of docs/concepts/architecture.md between projects, folders and subfolders.</summary>
public partial class ArchitectureTests
{
    private const int MaxTypeLines = 800;

    private static readonly Dictionary<string, string[]> ProjectArrows = new()
    {
        ["Hyperspace.Contracts"] = [],
        ["Hyperspace.Libp2p"] = [],
        ["Hyperspace.Client"] = [],
        ["Hyperspace.Client.Remoting"] = ["Hyperspace.Client"],
        ["Hyperspace.Actors"] = ["Hyperspace.Contracts", "Hyperspace.Libp2p"],
        ["Hyperspace.Actors.Learning"] = ["Hyperspace.Actors"],
        ["Hyperspace.Host"] = ["Hyperspace.Actors", "Hyperspace.Actors.Learning", "Hyperspace.Client", "Hyperspace.Client.Remoting"],
        ["Hyperspace.Fuzz"] = ["Hyperspace.Libp2p"],
        ["Hyperspace.Benchmarks.Net"] = ["Hyperspace.Contracts", "Hyperspace.Libp2p"],
        ["Hyperspace.Tests.Support"] = ["Hyperspace.Host", "Hyperspace.Benchmarks.Net"],
        ["Hyperspace.Tests"] = ["Hyperspace.Tests.Support", "Hyperspace.Fuzz", "Hyperspace.Benchmarks"],
        ["Hyperspace.Tests.Interop"] = ["Hyperspace.Tests.Support"],
        ["Hyperspace.Tests.Libp2p"] = ["Hyperspace.Fuzz"],
        ["Hyperspace.Tests.Network"] = ["Hyperspace.Tests.Support"],
        ["Hyperspace.Benchmarks"] = ["Hyperspace.Tests.Support"],
    };

    private static readonly string[] Infrastructure = ["Runtime", "Network"];

    // Primitives exchange the records of Contracts. A direct dependency is for shared code, and must be listed here.
    private static readonly OrderedDictionary<string, string[]> PrimitiveDependencies = new()
    {
        ["Guard"] = [],
        ["State"] = ["Guard"],
        ["Memory"] = ["Guard"],
        ["Matrix"] = ["Guard"],
        ["Micropayments"] = ["Guard"],
        ["Tools"] = ["Guard", "Matrix", "Micropayments"],
        ["Inference"] = ["Guard", "Micropayments", "Tools"],
        ["Recursive"] = ["Guard", "Matrix", "State", "Tools"],
        ["Learning"] = ["Guard"],
    };

    // Lowest layer first. A folder may use only the folders before it. Files in a project's root wire the folders together and may use all of them.
    private static readonly Dictionary<string, string[]> Layers = new()
    {
        ["Hyperspace.Actors"] = [.. Infrastructure, .. PrimitiveDependencies.Keys],
        ["Hyperspace.Actors.Learning"] =
        [
            "Privacy",
            "Runs",
            "Sharing",
            "Recording",
            "Examples",
            "Evidence",
            "Lessons",
            "Delivery",
            "Reflection",
            "Hooks",
            "Agents",
            "Followers",
            "Skills",
        ],
        ["Hyperspace.Host"] = ["Common", "CodingAgents", "Api", "Endpoints", "Process", "Cli"],
    };

    // The subfolders of these primitives still depend on each other in a cycle. Entries may only be removed.
    private static readonly string[] FoldersWithCycles = ["Hyperspace.Actors.Matrix", "Hyperspace.Actors.Memory"];

    // This code runs outside a peer, or waits for a disk, a database or another program. BannedSymbols.txt bans every other way to read the system clock.
    private static readonly string[] RealTimeUsers =
    [
        "Actors/Micropayments/Chain/EvmRpc.cs",
        "Actors/Micropayments/Chain/NodeConnection.cs",
        "Actors/Micropayments/Chain/NodeRetries.cs",
        "Actors/Micropayments/Channels/AcceptedPaymentTerms.cs",
        "Actors/Micropayments/Channels/ChainCheck.cs",
        "Actors/PeerExtensions.cs",
        "Actors/Runtime/Cluster/",
        "Actors/Runtime/Common/ActorClock.cs",
        "Actors/Runtime/Common/PrivateFiles.cs",
        "Actors/Runtime/Common/ProcessStatus.cs",
        "Actors/Runtime/Engine/RuntimeScheduler.cs",
        "Actors/Runtime/Persistence/",
        "Actors/Tools/A2a/",
        "Actors/Tools/Builtin/",
        "Actors/Tools/Mcp/",
        "Actors/Tools/Schemas/SchemaEvaluation.cs",
        "Host/Api/Health/",
        "Host/Api/JsonRpc/Heartbeats.cs",
        "Host/Cli/",
        "Host/Common/",
        "Host/Endpoints/",
        "Host/Process/",
        "Libp2p/GossipSub/GossipSubOptions.cs",
        "Libp2p/ISwitch.cs",
        "Libp2p/Switch/SwitchOptions.cs",
    ];

    // Read from the compiled code: source text would miss relative names and count comments.
    private static readonly Lazy<HashSet<(string From, string To)>> NamespaceDependencies = new(() =>
        [.. ProductAssemblies.Peer.SelectMany(assembly => CompiledDependencies.Read(assembly.Location))]
    );

    [Fact]
    public void Project_references_are_the_arrows_of_the_design()
    {
        foreach (var (project, expected) in ProjectArrows)
        {
            var file = Path.Combine(GetProjectFolder(project), project + ".csproj");
            var references = XDocument
                .Load(file)
                .Descendants("ProjectReference")
                .Select(r => Path.GetFileNameWithoutExtension(r.Attribute("Include")!.Value))
                .Order(StringComparer.Ordinal);
            Assert.Equal(expected.Order(StringComparer.Ordinal), references);
        }
    }

    [Fact]
    public void Projects_compile_only_their_own_folder_and_shared_test_helpers()
    {
        var linked =
            from project in ProjectArrows.Keys
            from item in XDocument.Load(Path.Combine(GetProjectFolder(project), project + ".csproj")).Descendants("Compile")
            from path in item.Attribute("Include")?.Value.Split(';') ?? []
            where !path.StartsWith("../Support/", StringComparison.Ordinal)
            select $"{project}: {path}";
        Assert.Empty(linked);
    }

    [Fact]
    public void Libp2p_and_contracts_know_neither_each_other_nor_akka()
    {
        foreach (var assembly in new[] { typeof(PeerId).Assembly, typeof(Refusal).Assembly })
        {
            Assert.DoesNotContain(assembly.GetReferencedAssemblies(), IsOursOrAkka);
        }
    }

    [Theory]
    [InlineData("Hyperspace.Actors")]
    [InlineData("Hyperspace.Actors.Learning")]
    [InlineData("Hyperspace.Host")]
    public void Folders_depend_only_on_lower_layers(string project)
    {
        string[] layers = [.. Layers[project], ""];
        Assert.Equal(Layers[project].Order(StringComparer.Ordinal), SubfoldersOf(project).Order(StringComparer.Ordinal));
        Assert.DoesNotContain(DependenciesWithin(project), dependency => Array.IndexOf(layers, dependency.From) < Array.IndexOf(layers, dependency.To));
    }

    [Fact]
    public void Primitives_depend_on_each_other_exactly_as_listed()
    {
        var actual = DependenciesWithin("Hyperspace.Actors").Where(d => PrimitiveDependencies.ContainsKey(d.From) && PrimitiveDependencies.ContainsKey(d.To));
        var expected = PrimitiveDependencies.SelectMany(primitive => primitive.Value.Select(other => (primitive.Key, other)));
        Assert.Equal(expected.Order(), actual.Order());
    }

    [Fact]
    public void Subfolders_have_no_dependency_cycles()
    {
        var cyclic = Layers.Keys.SelectMany(FolderAndDescendants).Where(folder => HasCycle(DependenciesWithin(folder)));
        Assert.Equal(FoldersWithCycles, cyclic.Distinct().Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Namespaces_match_folders()
    {
        // The dependency tests read namespaces, so they check folders only if both agree.
        var misplaced =
            from project in Layers.Keys
            from folder in FolderAndDescendants(project)
            from file in Directory.EnumerateFiles(PathOf(folder), "*.cs")
            where Path.GetFileName(file) != "Program.cs" && !File.ReadLines(file).Contains($"namespace {folder};")
            select file;
        Assert.Empty(misplaced);
    }

    [Fact]
    public void Only_the_exchange_publishes_records_or_subscribes_to_them()
    {
        var callers = FindCallers(called =>
            (called.DeclaringType.Name, called.Name) is ("IIndex", "Publish" or "Observe") or ("IGossip", _)
            || called.DeclaringType.DeclaringType?.Name == nameof(Contracts.Transport.GossipCommands)
        );

        // Sharing logs the calls, and Transport serves them. Task offers are requests for bids, which nobody stores.
        Assert.Equal(
            ["Guard/Sharing", "Network/Records", "Network/Transport", "Recursive/Routing", "Recursive/Workers"],
            callers.Select(type => string.Join('/', type.Split('.')[2..^1])).Distinct().Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public void Only_the_transport_actors_publish_subscribe_and_query_the_DHT()
    {
        var callers = FindCallers(called =>
            (called.DeclaringType.Name, called.Name)
                is
                    ("IPubSub" or "GossipSubService", "PublishAsync" or "Subscribe")
                    or
                    ("IndexService", "Publish" or "GetAsync" or "SearchAsync" or "FindPeersAsync" or "MaintainAsync")
                    or
                    ("IContentRouting", not "get_RoutingTableSize")
        );

        // The gossip actor's service is decorated for the list of shared data.
        Assert.Equal(["DhtActor", "GossipActor", "RecordingPubSub"], callers.Select(type => type.Split('.')[^1]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Json_is_parsed_strictly_and_in_one_place()
    {
        // The parser of .NET takes strings that throw when they are read.
        var loose =
            from project in (string[])["Hyperspace.Actors", "Hyperspace.Host"]
            from file in Directory.EnumerateFiles(GetProjectFolder(project), "*.cs", SearchOption.AllDirectories)
            let path = Path.GetRelativePath(Repository.Root, file).Replace('\\', '/')
            where !path.Contains("/obj/", StringComparison.Ordinal)
            where LooseJson().IsMatch(File.ReadAllText(file))
            select path;

        // A forwarded model request must not fail because of a string that its provider accepts.
        Assert.Equal(["Hyperspace.Host/Endpoints/Inference/Common/ModelJson.cs"], loose);
    }

    [Fact]
    public void Real_time_is_used_only_where_the_peer_meets_other_programs()
    {
        var users =
            from project in Layers.Keys.Append("Hyperspace.Libp2p")
            from file in Directory.EnumerateFiles(GetProjectFolder(project), "*.cs", SearchOption.AllDirectories)
            where File.ReadAllText(file).Contains($"{nameof(RealTime)}.", StringComparison.Ordinal)
            select Path.GetRelativePath(Repository.Root, file).Replace('\\', '/');
        Assert.DoesNotContain(users, path => !RealTimeUsers.Any(allowed => path.StartsWith($"Hyperspace.{allowed}", StringComparison.Ordinal)));
    }

    [Fact]
    public void Commands_print_through_Terminal_instead_of_Console()
    {
        string[] allowed = ["BackgroundPeer.cs", "CommandEnvironment.cs", "Platform.cs"];
        string[] members = ["Console.Out", "Console.Error", "Console.Write", "Console.OpenStandard", "Console.Is"];
        var users =
            from file in Directory.EnumerateFiles(GetProjectFolder("Hyperspace.Host"), "*.cs", SearchOption.AllDirectories)
            where members.Any(File.ReadAllText(file).Contains)
            select Path.GetFileName(file);
        Assert.Empty(users.Except(allowed));
    }

    [Fact]
    public void Asynchronous_replies_are_typed()
    {
        var untyped =
            from project in (string[])[.. Layers.Keys, "Hyperspace.Client", "Hyperspace.Contracts", "Hyperspace.Libp2p"]
            from file in Directory.EnumerateFiles(GetProjectFolder(project), "*.cs", SearchOption.AllDirectories)
            let path = Path.GetRelativePath(Repository.Root, file).Replace('\\', '/')
            where !path.Contains("/obj/", StringComparison.Ordinal)
            where UntypedTask().IsMatch(File.ReadAllText(file))
            select path;
        Assert.Empty(untyped);
    }

    [Theory]
    [InlineData(typeof(PeerOptions))]
    [InlineData(typeof(LearningModule))]
    [InlineData(typeof(PeerProcess))]
    public void Replies_are_never_boxed(Type typeInAssembly)
    {
        // A reply that is passed as an object compiles, but matches neither its value's type nor Refusal.
        using var module = ModuleDefinition.ReadModule(typeInAssembly.Assembly.Location);
        var boxing =
            from type in module.GetTypes()
            from method in type.Methods
            where method.HasBody
            from instruction in method.Body.Instructions
            where instruction.OpCode == OpCodes.Box && ((TypeReference)instruction.Operand).GetElementType().FullName == typeof(Reply<>).FullName
            select method.FullName;
        Assert.Empty(boxing);
    }

    [Fact]
    public void Records_do_not_print_a_computed_copy_of_themselves()
    {
        // The generated ToString prints every public property. It would recurse until the stack overflows, which ends the process.
        var recursive =
            from type in ProductAssemblies.Peer.SelectMany(assembly => assembly.GetTypes())
            where IsGenerated(type.GetMethod(nameof(ToString), Type.EmptyTypes))
            from property in type.GetProperties(BindingFlags.Public | BindingFlags.Instance)
            where property.PropertyType == type && !IsGenerated(property.GetMethod)
            select $"{type.Name}.{property.Name}";
        Assert.Empty(recursive);

        static bool IsGenerated(MethodInfo? method) => method?.IsDefined(typeof(CompilerGeneratedAttribute)) == true;
    }

    [Fact]
    public void Lines_have_at_most_160_characters()
    {
        // CSharpier wraps no strings and comments. What has no space to wrap at may be longer: encoded bytes, addresses, JSON without spaces.
        var tooLong =
            from project in ProjectArrows.Keys
            from file in Directory.EnumerateFiles(GetProjectFolder(project), "*.cs", SearchOption.AllDirectories)
            let path = Path.GetRelativePath(Repository.Root, file).Replace('\\', '/')
            where !path.Contains("/obj/", StringComparison.Ordinal)
            from line in File.ReadLines(file).Index()
            where line.Item.Length > 160 && line.Item.Split(' ').All(word => word.Length <= 100)
            select $"{path}:{line.Index + 1}";
        Assert.Empty(tooLong);
    }

    [Fact]
    public void Types_have_at_most_800_lines_over_all_their_files()
    {
        var files = ProjectArrows.Keys.SelectMany(project => Directory.EnumerateFiles(GetProjectFolder(project), "*.cs", SearchOption.AllDirectories));
        var oversized = (
            from file in files.Select(Path.GetFullPath).Distinct()
            where !Path.GetRelativePath(Repository.Root, file).Split(Path.DirectorySeparatorChar).Any(folder => folder is "obj" or "node_modules")
            let source = File.ReadAllText(file).ReplaceLineEndings("\n")
            from type in TopLevelType().Matches(source)
            group type.Value.Split('\n').Length by $"{FileNamespace().Match(source).Groups[1]}.{type.Groups[1]}" into parts
            where parts.Sum() > MaxTypeLines
            select (parts.Key, parts.Sum())
        ).ToDictionary();
        Assert.All(oversized, type => Assert.Fail($"{type.Key} has {type.Value} lines. Extract another type from it."));
    }

    private static bool IsOursOrAkka(AssemblyName name) =>
        name.Name!.StartsWith("Hyperspace", StringComparison.Ordinal) || name.Name.StartsWith("Akka", StringComparison.Ordinal);

    /// <summary>The dependencies between the direct subfolders of a namespace. The folder's own files have the empty name.</summary>
    private static HashSet<(string From, string To)> DependenciesWithin(string folder)
    {
        var subfolders = SubfoldersOf(folder).ToList();

        // Generated protobuf code has a namespace without a folder and is left out.
        string? Child(string name) => name == folder ? "" : subfolders.Find(child => $"{name}.".StartsWith($"{folder}.{child}.", StringComparison.Ordinal));

        return
        [
            .. from dependency in NamespaceDependencies.Value
            where dependency.From.StartsWith(folder, StringComparison.Ordinal)
            let source = Child(dependency.From)
            let target = Child(dependency.To)
            where source is not null && target is not null && source != target
            select (source, target),
        ];
    }

    private static bool HasCycle(HashSet<(string From, string To)> dependencies)
    {
        // Repeatedly removes dependencies on folders that have none of their own. Only a cycle survives.
        while (dependencies.RemoveWhere(dependency => dependencies.All(other => other.From != dependency.To)) > 0) { }

        return dependencies.Count > 0;
    }

    private static IEnumerable<string> FolderAndDescendants(string folder) =>
        SubfoldersOf(folder).SelectMany(child => FolderAndDescendants($"{folder}.{child}")).Prepend(folder);

    // A folder with a lowercase name holds no C# source.
    private static IEnumerable<string> SubfoldersOf(string folder) =>
        new DirectoryInfo(PathOf(folder)).EnumerateDirectories().Select(directory => directory.Name).Where(name => char.IsUpper(name[0]));

    private static string PathOf(string folder)
    {
        var parts = folder.Split('.');
        return Path.Combine([Repository.Root, $"{parts[0]}.{parts[1]}", .. parts[2..]]);
    }

    // In formatted code, each line of a type after the first is indented or starts with a bracket or a directive. Nested types count toward the outer type.
    [GeneratedRegex(@"(?m)^(?:[a-z]+ )*(?:class|struct|record|interface|enum) (\w+).*(?:\n+[ {})#].*)*")]
    private static partial Regex TopLevelType();

    [GeneratedRegex("(?m)^namespace (.+);")]
    private static partial Regex FileNamespace();

    [GeneratedRegex(@"Json(Document|Node)\.Parse\(")]
    private static partial Regex LooseJson();

    // An override has the signature that its library chose.
    [GeneratedRegex(@"(?<!override .*)Task<object\??>")]
    private static partial Regex UntypedTask();

    private static string GetProjectFolder(string project) =>
        project.Split('.') switch
        {
            [_, "Tests"] => Repository.PathOf("Hyperspace.Tests/Peer"),
            [_, "Fuzz"] => Repository.PathOf("Hyperspace.Tests/Fuzz"),
            [var product, var parent, var child] => Repository.PathOf($"{product}.{parent}/{child}"),
            _ => Repository.PathOf(project),
        };

    /// <summary>Returns the full names of the outermost types of Hyperspace.Actors that call a method.</summary>
    private static List<string> FindCallers(Func<MethodReference, bool> isTarget)
    {
        using var module = ModuleDefinition.ReadModule(typeof(PeerOptions).Assembly.Location);
        using var learning = ModuleDefinition.ReadModule(typeof(LearningModule).Assembly.Location);
        var callers =
            from type in module.GetTypes().Concat(learning.GetTypes())
            from method in type.Methods
            where method.HasBody && method.Body.Instructions.Select(instruction => instruction.Operand).OfType<MethodReference>().Any(isTarget)
            select type.FullName.Split('/')[0];
        return [.. callers.Distinct()];
    }
}

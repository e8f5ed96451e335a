using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Serialization;
using System.Text.Json;
using Akka.Actor;
using Akka.Serialization;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Engine;

[Nightly]
public sealed class SerializationTests(SerializationTests.SerializerFixture shared) : IClassFixture<SerializationTests.SerializerFixture>
{
    private readonly KnownTypesHyperionSerializer _serializer = shared.Serializer;

    public static TheoryData<string> Records => [.. KnownTypes.All.Select(type => type.FullName!)];

    [ThoroughTheory]
    [MemberData(nameof(Records))]
    public void Every_known_type_round_trips(string name)
    {
        var type = KnownTypes.All.Single(known => known.FullName == name);
        for (var seed = 1; seed <= 3; seed++)
        {
            var message = Sample(type, seed);
            var back = _serializer.FromBinary(_serializer.ToBinary(message), typeof(object));
            Assert.Equal(type, back.GetType());
            Assert.Equal(Text(message), Text(back));
        }
    }

    [Fact]
    public void Protobuf_messages_in_lists_round_trip()
    {
        var result = new InvocationResult(true, "", null, null, TimeSpan.Zero, Amount.MicroUsdc(0), null)
        {
            Blocks = [new ContentBlock { Json = "{}", Data = ByteString.CopyFrom(1, 2) }, new ContentBlock()],
        };
        Assert.Equal(result.Blocks, ((InvocationResult)_serializer.FromBinary(_serializer.ToBinary(result), typeof(object))).Blocks);
    }

    [Fact]
    public void Known_records_include_actor_messages_and_exclude_wire_messages()
    {
        Assert.Contains(typeof(SessionCommands.Reserve), KnownTypes.Records);
        Assert.Contains(typeof(Amount), KnownTypes.Records);
        Assert.DoesNotContain(typeof(Hyperspace.Contracts.Wire.Envelope), KnownTypes.Records);
        Assert.True(KnownTypes.Records.Count > 60);
    }

    [Fact]
    public void Unknown_types_are_not_serialized()
    {
        Assert.Throws<SerializationException>(() => _serializer.ToBinary(new Uri("http://localhost")));
        Assert.Throws<SerializationException>(() => _serializer.ToBinary("text"));
        Assert.Throws<SerializationException>(() => _serializer.ToBinary(new FileInfo("x")));
    }

    [Theory]
    [InlineData(typeof(FileInfo))]
    [InlineData(typeof(Uri))]
    [InlineData(typeof(List<string>))]
    [InlineData(typeof(Stranger))]
    public void Unknown_types_are_not_deserialized(Type type)
    {
        object stranger =
            type == typeof(FileInfo) ? new FileInfo("x")
            : type == typeof(Uri) ? new Uri("http://localhost")
            : Activator.CreateInstance(type)!;
        using var stream = new MemoryStream();
        new Hyperion.Serializer(Hyperion.SerializerOptions.Default.WithDisallowUnsafeType(false)).Serialize(stranger, stream);
        Assert.Throws<SerializationException>(() => _serializer.FromBinary(stream.ToArray(), typeof(object)));
    }

    [Fact]
    public void Random_and_corrupt_bytes_yield_a_known_type_or_a_serialization_exception()
    {
        var random = new Random(7);
        var good = _serializer.ToBinary(Sample(typeof(SessionView), 2));
        for (var i = 0; i < 300; i++)
        {
            byte[] bytes;
            if (i % 2 == 0)
            {
                bytes = new byte[random.Next(1, 80)];
                random.NextBytes(bytes);
            }
            else
            {
                bytes = [.. good];
                bytes[random.Next(bytes.Length)] ^= (byte)(1 << random.Next(8));
            }

            try
            {
                Assert.Contains(_serializer.FromBinary(bytes, typeof(object)).GetType(), (IEnumerable<Type>)KnownTypes.All);
            }
            catch (SerializationException)
            {
                // The only exception that deserialization may throw.
            }
        }
    }

    [Fact]
    public async Task Engine_serializes_known_types_with_hyperion_and_rejects_other_types()
    {
        await using var engine = await EngineFixture.StartAsync(_ => { }, options: options => options with { Cluster = new ClusterEndpoint("127.0.0.1", 0) });
        var serialization = engine.System.Serialization;
        foreach (var type in KnownTypes.All)
            Assert.IsType<KnownTypesHyperionSerializer>(serialization.FindSerializerForType(type));

        Assert.Throws<SerializationException>(() => serialization.Serialize(new Stranger()));
        var json = new NewtonSoftJsonSerializer((ExtendedActorSystem)engine.System).ToBinary(new Stranger());
        Assert.Throws<SerializationException>(() => serialization.Deserialize(json, 1, typeof(Stranger)));
    }

    public sealed class Stranger
    {
        public string Name { get; set; } = "x";
    }

    // Structural comparison: records compare lists by reference.
    private static string Text(object value) => JsonSerializer.Serialize(value, value.GetType());

    private static object Sample(Type type, int seed)
    {
        var inner = Nullable.GetUnderlyingType(type) ?? type;
        if (inner == typeof(object) || inner == typeof(IInternalMessage))
            return new MoneyEarned(Amount.MicroUsdc((ulong)seed));
        if (inner == typeof(string))
            return $"text {seed} ö";
        if (inner == typeof(Currency))
            return seed % 2 == 0 ? Currency.Usdc : Currency.Parse("EUR");
        if (inner == typeof(Amount))
            return new Amount((ulong)seed * 1_000_003, Currency.Usdc);
        if (inner == typeof(DateTimeOffset))
            return new DateTimeOffset(2026, 1, 2, 3, 4, seed, TimeSpan.Zero);
        if (inner == typeof(DateOnly))
            return new DateOnly(2026, 1, seed);
        if (inner == typeof(TimeSpan))
            return TimeSpan.FromTicks(1234567 * seed);
        if (inner == typeof(byte[]))
            return Enumerable.Range(0, 20 * seed).Select(i => (byte)i).ToArray();
        if (inner == typeof(bool))
            return seed % 2 == 1;
        if (inner.IsArray)
        {
            var one = Array.CreateInstanceFromArrayType(inner, 1);
            one.SetValue(Sample(inner.GetElementType()!, seed), 0);
            return one;
        }

        if (inner.IsEnum)
            return Enum.GetValues(inner).GetValue(seed % Enum.GetValues(inner).Length)!;
        if (inner.IsPrimitive)
            return Convert.ChangeType(seed * 7, inner, System.Globalization.CultureInfo.InvariantCulture);
        if (inner.IsAssignableTo(typeof(IMessage)))
            return MessageSample(inner, seed);
        if (inner.IsGenericType && inner.GetGenericTypeDefinition() == typeof(IReadOnlyList<>))
            return typeof(SerializationTests)
                .GetMethod(nameof(ListSample), BindingFlags.NonPublic | BindingFlags.Static)!
                .MakeGenericMethod(inner.GetGenericArguments()[0])
                .Invoke(null, [seed])!;
        if (inner == typeof(IReadOnlyDictionary<string, string>))
            return new System.Collections.ObjectModel.ReadOnlyDictionary<string, string>(new Dictionary<string, string> { ["a"] = "b", ["c"] = $"{seed}" });
        if (inner.IsGenericType && inner.GetGenericTypeDefinition() == typeof(IReadOnlyDictionary<,>))
        {
            var map = (System.Collections.IDictionary)Activator.CreateInstance(typeof(Dictionary<,>).MakeGenericType(inner.GenericTypeArguments))!;
            map.Add(Sample(inner.GenericTypeArguments[0], seed), Sample(inner.GenericTypeArguments[1], seed));
            return map;
        }

        if (inner.IsAbstract)
            return Sample(KnownTypes.Records.Where(inner.IsAssignableFrom).Take(seed).Last(), seed);
        var constructor = inner.GetConstructors().OrderByDescending(c => c.GetParameters().Length).FirstOrDefault();
        return constructor is null
            ? RuntimeHelpers.GetUninitializedObject(inner)
            : constructor.Invoke([.. constructor.GetParameters().Select(p => IsOmitted(p, seed) ? null : Sample(p.ParameterType, seed))]);
    }

    // The third sample uses null for every nullable parameter.
    private static bool IsOmitted(ParameterInfo parameter, int seed) =>
        seed == 3 && new NullabilityInfoContext().Create(parameter).WriteState == NullabilityState.Nullable;

    // Each sample uses a different list type, including the compiler-generated type of a collection expression.
    private static IReadOnlyList<T> ListSample<T>(int seed)
    {
        var first = (T)Sample(typeof(T), seed);
        var second = (T)Sample(typeof(T), seed + 1);
        return seed switch
        {
            1 => [first, second],
            2 => System.Collections.Immutable.ImmutableList.Create(first, second),
            _ => new List<T> { first, second }.AsReadOnly(),
        };
    }

    private static IMessage MessageSample(Type type, int seed)
    {
        var message = (IMessage)Activator.CreateInstance(type)!;
        foreach (var field in message.Descriptor.Fields.InDeclarationOrder())
        {
            if (field.FieldType == Google.Protobuf.Reflection.FieldType.Bytes && !field.IsRepeated)
                field.Accessor.SetValue(message, ByteString.CopyFrom((byte)seed, 2, 3));
            else if (field.FieldType == Google.Protobuf.Reflection.FieldType.UInt64 && !field.IsRepeated)
                field.Accessor.SetValue(message, (ulong)seed << 40);
        }

        return message;
    }

    /// <summary>A serializer shared by all tests, because each new serializer recompiles its code for every type.</summary>
    public sealed class SerializerFixture : IDisposable
    {
        private readonly ActorSystem _system = ActorSystem.Create("serialization");

        public SerializerFixture() => Serializer = new KnownTypesHyperionSerializer((ExtendedActorSystem)_system);

        internal KnownTypesHyperionSerializer Serializer { get; }

        public void Dispose() => _system.Dispose();
    }
}

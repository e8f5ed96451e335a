using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Reflection;
using Google.Protobuf;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// Copies records to and from protobuf messages by name. Every settable property needs a field of its own, so a new property cannot be lost silently.
/// A configured mapper is thread-safe.
/// </summary>
/// <remarks>
/// A time's field ends in its unit: <c>_ticks</c>, or <c>_ms</c> for Unix milliseconds. Null is an absent field or, without <c>optional</c>, the field's
/// default value. A nested record that has no field is flattened, with or without its name as a prefix: <c>Amount Cost</c> is <c>cost_micro</c> and
/// <c>currency</c>.
/// </remarks>
internal sealed class RecordMapper
{
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DoNotWrapExceptions;
    private static readonly string[] Units = ["", "Ticks", "Ms"];

    private readonly Dictionary<(Type Value, Type Field, string Unit), Converter> _converters = [];
    private readonly HashSet<(Type? Record, string Property)> _excluded = [];
    private readonly ConcurrentDictionary<(Type Record, Type Message), Binding> _bindings = new();

    public RecordMapper()
    {
        Convert<DateTimeOffset, long>(time => time.UtcTicks, ticks => new(ticks, TimeSpan.Zero), "Ticks");
        Convert<DateTimeOffset, long>(time => time.ToUnixTimeMilliseconds(), DateTimeOffset.FromUnixTimeMilliseconds, "Ms");
        Convert<TimeSpan, long>(span => span.Ticks, TimeSpan.FromTicks, "Ticks");
        Convert<byte[], ByteString>(ByteString.CopyFrom, bytes => bytes.ToByteArray());
        Convert<Currency, string>(currency => currency.Code, Currency.Parse);
        Convert<ChannelKey, string>(key => key.ToString(), ChannelKey.Parse);
    }

    private sealed record Converter(Func<object, object?> ToField, Func<object, object?> FromField);

    // Writes a value to a message, and reads it from one. Read returns null for an absent value.
    private sealed record Binding(Action<object, object> Write, Func<object, object?> Read);

    /// <summary>Defines how values of a type are stored. Numbers, enums, lists, records and ids that wrap a string need no definition.</summary>
    public RecordMapper Convert<TValue, TField>(Func<TValue, TField?> toField, Func<TField, TValue?> fromField, string unit = "")
    {
        _converters.Add((typeof(TValue), typeof(TField), unit), new(value => toField((TValue)value), field => fromField((TField)field)));
        return this;
    }

    /// <summary>Leaves out properties that are not persisted, or that the caller maps itself.</summary>
    public RecordMapper Except<TRecord>(params string[] properties)
    {
        _excluded.UnionWith(properties.Select(property => ((Type?)typeof(TRecord), property)));
        return this;
    }

    /// <summary>Copies a record into a message, and returns the message.</summary>
    /// <exception cref="MissingFieldException">A property has no suitable field.</exception>
    public TMessage Write<TMessage>(object record, TMessage message)
        where TMessage : IMessage
    {
        GetBinding(record.GetType(), message.GetType()).Write(record, message);
        return message;
    }

    /// <summary>Creates a record from a message.</summary>
    /// <exception cref="MissingFieldException">A property has no suitable field.</exception>
    public TRecord Read<TRecord>(IMessage message) => (TRecord)GetBinding(typeof(TRecord), message.GetType()).Read(message)!;

    private Binding GetBinding(Type record, Type message) =>
        _bindings.GetOrAdd((record, message), static (types, mapper) => mapper.BindRecord(types.Record, types.Message, "", []), this);

    private Binding BindRecord(Type record, Type message, string prefix, HashSet<PropertyInfo> usedFields)
    {
        var constructor = record.GetConstructors().MaxBy(candidate => candidate.GetParameters().Length)!;
        var parameters = constructor.GetParameters();
        var members = record
            .GetProperties(Members)
            .Select(property => (Property: property, Position: Array.FindIndex(parameters, parameter => parameter.Name == property.Name)))
            .Where(m => (m.Position >= 0 || m.Property.CanWrite) && !_excluded.Contains((m.Property.DeclaringType, m.Property.Name)))
            .Select(m => (m.Property, m.Position, Binding: BindProperty(m.Property, message, prefix, usedFields)))
            .ToArray();
        var arguments = parameters.Select(parameter => Array.Find(members, member => member.Position == parameter.Position).Binding).ToArray();
        return new(WriteMembers, ReadMembers);

        void WriteMembers(object source, object target)
        {
            foreach (var (property, _, binding) in members)
            {
                if (property.GetValue(source) is { } value)
                {
                    binding.Write(value, target);
                }
            }
        }

        object ReadMembers(object source)
        {
            var target = constructor.Invoke(Members, null, Array.ConvertAll(arguments, argument => argument?.Read(source)), null);
            foreach (var (property, position, binding) in members)
            {
                if (position < 0 && binding.Read(source) is { } value)
                {
                    property.SetValue(target, value);
                }
            }

            return target;
        }
    }

    private Binding BindProperty(PropertyInfo property, Type message, string prefix, HashSet<PropertyInfo> usedFields)
    {
        var type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
        var isNullable = new NullabilityInfoContext().Create(property).ReadState == NullabilityState.Nullable;
        var name = property.Name == nameof(Amount.MicroUnits) ? "Micro" : property.Name;
        var (field, unit) = Units
            .Select(unit => (Field: message.GetProperty(prefix + name + unit) ?? message.GetProperty(name + unit), Unit: unit))
            .FirstOrDefault(candidate => candidate.Field is not null);
        if (field is null && !isNullable && IsRecord(type))
        {
            return BindRecord(type, message, name, usedFields);
        }

        if (field is null || !usedFields.Add(field))
        {
            throw new MissingFieldException($"{message.Name} has no field for {property.DeclaringType}.{property.Name}. Add one, or call {nameof(Except)}.");
        }

        if (!field.CanWrite)
        {
            return BindList(type, field);
        }

        var converter = GetConverter(type, field.PropertyType, unit);
        var presence = message.GetProperty("Has" + field.Name);
        var empty = isNullable && presence is null ? field.GetValue(Activator.CreateInstance(message)) : null;
        return new Binding((value, target) => field.SetValue(target, converter.ToField(value)), ReadField);

        object? ReadField(object source)
        {
            if (presence?.GetValue(source) is false)
            {
                return null;
            }

            var value = field.GetValue(source);
            return value is null || value.Equals(empty) ? null : converter.FromField(value);
        }
    }

    private Binding BindList(Type list, PropertyInfo field)
    {
        var item = list.GenericTypeArguments[0];
        var converter = GetConverter(item, field.PropertyType.GenericTypeArguments[0], "");
        var create = typeof(RecordMapper).GetMethod(nameof(CreateList), BindingFlags.Static | BindingFlags.NonPublic)!.MakeGenericMethod(item);
        if (!list.IsAssignableFrom(create.ReturnType))
        {
            throw new MissingFieldException($"{field.Name} cannot hold a {list}. Use an ImmutableList or one of its interfaces, or call {nameof(Except)}.");
        }

        return new Binding(WriteItems, ReadItems);

        void WriteItems(object values, object target)
        {
            var repeated = (IList)field.GetValue(target)!;
            foreach (var value in Items(values))
            {
                repeated.Add(converter.ToField(value));
            }
        }

        object? ReadItems(object source)
        {
            var values = Items(field.GetValue(source)!).ConvertAll(converter.FromField.Invoke);
            return create.Invoke(null, [values]);
        }

        static List<object> Items(object values) => [.. ((IEnumerable)values).Cast<object>()];
    }

    private static ImmutableList<T> CreateList<T>(List<object?> items) => [.. items.Cast<T>()];

    private Converter GetConverter(Type type, Type field, string unit) =>
        type switch
        {
            _ when _converters.TryGetValue((type, field, unit), out var converter) => converter,
            _ when type == field => new(value => value, value => value),
            { IsEnum: true } => new(value => ChangeType(value, field), value => Enum.ToObject(type, value)),
            { IsPrimitive: true } when field.IsPrimitive => new(value => ChangeType(value, field), value => ChangeType(value, type)),
            _ when type.GetConstructor([field]) is { } wrap && type.GetProperty("Value") is { } inner => new(inner.GetValue, value => wrap.Invoke([value])),
            _ when IsRecord(type) && field.IsAssignableTo(typeof(IMessage)) => new(
                value => Write(value, (IMessage)Activator.CreateInstance(field)!),
                GetBinding(type, field).Read
            ),
            _ => throw new MissingFieldException($"A {field.Name} field cannot hold a {type}. Call {nameof(Convert)}."),
        };

    private static object ChangeType(object number, Type type) => System.Convert.ChangeType(number, type, CultureInfo.InvariantCulture);

    // The compiler generates this method for record classes and record structs.
    private static bool IsRecord(Type type) => type.GetMethod("PrintMembers", Members) is not null;
}

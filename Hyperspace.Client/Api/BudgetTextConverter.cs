using System.ComponentModel;
using System.Globalization;

namespace Hyperspace.Client.Api;

/// <summary>Reads a budget from a plain amount in a host's configuration.</summary>
internal sealed class BudgetTextConverter : TypeConverter
{
    public override bool CanConvertFrom(ITypeDescriptorContext? context, Type sourceType) => sourceType == typeof(string);

    public override object ConvertFrom(ITypeDescriptorContext? context, CultureInfo? culture, object value) =>
        new BudgetTerms(decimal.Parse((string)value, NumberStyles.Float, CultureInfo.InvariantCulture));
}

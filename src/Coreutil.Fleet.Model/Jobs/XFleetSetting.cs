using System.Collections.Immutable;

namespace Coreutil.Fleet.Jobs;

/// <summary>Which values of a setting count.</summary>
public enum XFleetCount
{
    Last,
    First,
    All,
}

/// <summary>A row of <see cref="XFleetTable"/>.</summary>
public abstract class XFleetSetting(string name)
{
    public string Name => name;

    /// <summary>The names in fleet before 0.8. Their values come after those of <see cref="Name"/>.</summary>
    public ImmutableArray<string> OldNames { get; init; } = [];

    public IEnumerable<string> Names => OldNames.Prepend(name);

    public XFleetCount Count { get; init; }

    /// <summary>As in upstream fleet, an empty line is a value, %i is empty in a template, and a list has no limit.</summary>
    public bool IsUpstream { get; init; }

    /// <summary>Divides a line into values.</summary>
    public Func<string, IEnumerable<string>> Split { get; init; } = XFleetSyntax.Unquoted;

    /// <summary>A value consists of words with quotes, which its own parser divides.</summary>
    public bool HasParts { get; init; }

    /// <summary>True if fleet 1.0 must not run a unit with this line, because it would ignore it.</summary>
    public Func<string, bool> NeedsCoreutil { get; init; } = _ => false;

    /// <summary>Describes a valid value. It continues a sentence that ends with "is not".</summary>
    public string Expected { get; init; } = "valid";

    /// <summary>Says what is wrong with a value that an error must not repeat, because it may have a password.</summary>
    public Func<string, string?>? Explain { get; init; }

    /// <summary>A percent sign in the value may begin an encoded byte.</summary>
    public bool HasUrl { get; init; }

    /// <summary>An empty line is an invalid value, so that an empty placeholder cannot switch the setting off.</summary>
    public bool RefusesEmpty { get; init; }

    public bool EmptyFitsNoMachine { get; init; }

    /// <summary>It gives the unit its place or an input, so <c>fleetctl run --command</c> keeps it.</summary>
    public bool SuitsAnyCommand { get; init; }

    /// <summary>The setting without which this one has no effect.</summary>
    public XFleetSetting? Needs { get; init; }

    /// <summary>Returns a warning about a value that does not mean what it seems to, or null.</summary>
    public Func<XFleetValueWarnings, string?>? Warn { get; init; }

    /// <summary>Names the kind of the unit if the setting has no effect on it, or returns null.</summary>
    public Func<XFleetRequirements, string?>? UselessOn { get; init; }

    /// <summary>True for the setting itself, and for those that need it, also through another one.</summary>
    public bool DependsOn(XFleetSetting other) => this == other || Needs?.DependsOn(other) == true;

    /// <summary>True if a text with blanks, quotes or backslashes stays one value, also between quotes of the line.</summary>
    public bool KeepsWhole(string text) => !HasParts && Split(text).SequenceEqual([text]) && Split($"\"{text}\"").Count() == 1;

    public abstract bool IsValid(string value);
}

/// <param name="parse">Returns null for an invalid value, so a value type needs its nullable form.</param>
public sealed class XFleetSetting<T>(string name, Func<string, T?> parse) : XFleetSetting(name)
{
    public T? Parse(string value) => parse(value);

    public override bool IsValid(string value) => parse(value) is not null;
}

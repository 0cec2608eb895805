namespace Coreutil.Confd.Settings;

/// <summary>Something in the configuration that does not do what it seems to. A run warns of it and goes on.</summary>
/// <param name="Text">The complete log line.</param>
/// <param name="IsMistake">Whether <c>-validate</c> fails. False for something that a user may well mean.</param>
public sealed record Finding(string Text, bool IsMistake = true)
{
    /// <summary>A mistake that can leave all results right, so <c>-validate</c> fails for it only in the fork's stricter form.</summary>
    public bool MayBeHarmless { get; init; }
}

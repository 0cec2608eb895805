namespace Coreutil.Confd.Backends.Remote;

internal static class UnlistedKeys
{
    /// <summary>Ends the error for a key that has no value itself, and that the policy does not let confd list.</summary>
    public const string Advice = ". If nothing lies below that key, -allow-unlisted (allow_unlisted in confd.toml) counts it as missing";
}

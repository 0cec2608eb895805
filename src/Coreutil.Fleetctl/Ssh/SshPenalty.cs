namespace Coreutil.Fleetctl.Ssh;

/// <summary>sshd drops an address whose logins have failed, before it greets (sshd_config(5), PerSourcePenalties).</summary>
internal static class SshPenalty
{
    private const string Advice =
        ". After failed logins, sshd may drop this address for up to ten minutes (PerSourcePenalties), so pause before the next attempt";

    private static readonly string[] _signs = ["kex_exchange_identification", "Connection closed by", "Connection reset by"];

    /// <summary>Returns a further sentence for an error, or an empty text.</summary>
    /// <param name="said">The stderr of ssh.</param>
    public static string Explain(string said) => _signs.Any(sign => said.Contains(sign, StringComparison.Ordinal)) ? Advice : "";
}

namespace Coreutil.Proxy.Control;

/// <summary>How one ingress learns from another that visitors would fare well there.</summary>
public static class IngressMark
{
    public const string ReadyPath = "/.well-known/fleet/ready";

    /// <summary>
    /// A ready ingress has this header in that response while its machine has the registry. The value stands for the machine, because an
    /// address may lead elsewhere by now.
    /// </summary>
    public const string Header = "X-Fleet-Ingress";
}

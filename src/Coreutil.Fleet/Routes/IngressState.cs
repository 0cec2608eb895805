namespace Coreutil.Fleet.Routes;

/// <summary>What a machine publishes about its ingress.</summary>
/// <param name="HasAcme">The operator lets this machine order certificates.</param>
/// <param name="Error">Why the proxy does not run, or null.</param>
public sealed record IngressState(int HttpPort, int HttpsPort, bool HasAcme, string? Error = null)
{
    /// <summary>The error until the first start has a result.</summary>
    public const string Starting = "starting";
}

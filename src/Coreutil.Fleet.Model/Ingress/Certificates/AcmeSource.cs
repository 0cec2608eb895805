namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>The CA from which this machine orders, and the contact that it gives.</summary>
public sealed record AcmeSource(Uri Directory, string? Email)
{
    public string Url => Directory.AbsoluteUri;
}

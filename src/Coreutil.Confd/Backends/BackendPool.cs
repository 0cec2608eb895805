using Coreutil.Confd.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Backends;

/// <summary>The backends of single resources. Resources with equal settings share one, and so its connections and watches.</summary>
internal sealed class BackendPool(ILogger log, TimeProvider time) : IDisposable
{
    private readonly Dictionary<string, IBackend> _opened = new(StringComparer.Ordinal);

    public IBackend Get(ConfdSettings settings)
    {
        string identity = string.Join(
            '\0',
            settings.Backend, string.Join('\n', settings.Nodes), settings.Scheme, settings.Separator, settings.Username, settings.Password,
            settings.ClientCertificate, settings.ClientKey, settings.CertificateAuthorities, string.Join('\n', settings.Files),
            settings.Filter);
        if (!_opened.TryGetValue(identity, out var backend))
        {
            _opened[identity] = backend = BackendFactory.Open(settings, log, time);
        }

        return backend;
    }

    public void Dispose()
    {
        foreach (var backend in _opened.Values)
        {
            backend.Dispose();
        }
    }
}

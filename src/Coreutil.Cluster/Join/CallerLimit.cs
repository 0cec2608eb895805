using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Coreutil.Cluster.Join;

/// <summary>Limits the open connections of each address, so that one machine without a token cannot occupy the port.</summary>
internal sealed class CallerLimit(int most)
{
    private readonly Lock _lock = new();
    private readonly List<IPAddress?> _callers = [];

    public ConnectionDelegate Around(ConnectionDelegate next) => async connection =>
    {
        var caller = (connection.RemoteEndPoint as IPEndPoint)?.Address;
        lock (_lock)
        {
            if (_callers.Count(other => Equals(other, caller)) >= most)
            {
                return;
            }

            _callers.Add(caller);
        }

        try
        {
            await next(connection);
        }
        finally
        {
            lock (_lock)
            {
                _callers.Remove(caller);
            }
        }
    };
}

using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/v2/stats/formats: the formats that each member reads. It shows which members an upgrade has not reached.</summary>
internal sealed class FormatsHandler(ReplicatedStore store)
{
    public Task SendAsync(HttpContext context)
    {
        var view = store.View;
        byte[] json = EtcdJson.WriteObject(writer =>
        {
            writer.WriteObjects("members", ClusterRecords.Members(view), member =>
            {
                var announced = ClusterRecords.FormatsOf(view, member);
                writer.WriteString("id"u8, member.IdText);
                writer.WriteString("name"u8, member.Name);
                writer.WriteBoolean("announced"u8, announced is not null);
                (announced ?? ReadableFormats.Unannounced).WriteTo(writer);
            });
        }, endsLine: true);
        return Reply.WriteAsync(context, StatusCodes.Status200OK, Reply.Json, json);
    }
}

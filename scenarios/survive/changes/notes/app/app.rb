# Notes with tags, behind a login. The server migrates at its start.
require "json"
require "sequel"
require "sinatra/base"

DB = Sequel.connect(ENV.fetch("DATABASE_URL"))
Sequel.extension :migration
DB.synchronize do
  DB.run "SELECT pg_advisory_lock(1)"
  Sequel::Migrator.run(DB, "migrations", allow_missing_migration_files: true)
  DB.run "SELECT pg_advisory_unlock(1)"
end

class Notes < Sinatra::Base
  set server: "webrick", bind: ENV.fetch("BIND", "0.0.0.0"), port: ENV.fetch("PORT", 8000)
  set sessions: true, session_secret: ENV.fetch("SESSION_SECRET"), default_content_type: "application/json"

  helpers do
    def input = @input ||= JSON.parse(request.body.read, symbolize_names: true)
    def user = session[:user] || halt(401)
    def note = DB[:notes].first(id: params[:id].to_i, user_id: user) || halt(404)
    def shown(row) = row.slice(:id, :title, :body)
  end

  get "/" do
    content_type :html
    '<!doctype html><title>Notes</title><link rel="stylesheet" href="/app-5d41402a.css"><h1>Notes</h1>'
  end

  post "/users" do
    session[:user] = DB[:users].insert(input.slice(:name))
    [201, {id: user}.to_json]
  end

  post "/notes" do
    [201, {id: DB[:notes].insert(user_id: user, **input.slice(:title, :body))}.to_json]
  end

  get "/notes" do
    notes = DB[:notes].select_all(:notes).where(user_id: user).order(:id)
    notes = notes.join(:tags, note_id: :id).where(name: params[:tags].split(",")).distinct if params[:tags]
    notes.map { shown(_1) }.to_json
  end

  get "/notes/:id" do
    shown(note).to_json
  end

  put "/notes/:id" do
    DB[:notes].where(id: note[:id]).update(input.slice(:title, :body))
    shown(note).to_json
  end

  post "/notes/:id/tags" do
    DB[:tags].insert(note_id: note[:id], name: input[:name])
    [201, input.slice(:name).to_json]
  end

  run!
end

Sequel.migration do
  up do
    create_table?(:users) do
      primary_key :id
      String :name, null: false
    end
    create_table?(:notes) do
      primary_key :id
      foreign_key :user_id, :users, null: false
      String :title, null: false
      String :body
    end
    create_table?(:tags) do
      foreign_key :note_id, :notes, null: false
      String :name, null: false
    end
  end
end
